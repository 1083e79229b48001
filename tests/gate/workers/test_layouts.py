"""A result is found wherever a queue keeps it, and the run names what it has not seen."""

import pytest

from fencepost.base.notices import Topic
from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner, RunnerContext, Status
from tests.gate.techniques.support import assert_passed, check_source, replace_once
from tests.gate.workers.check_files import MARKING_WORKER, REDIS_QUEUE, SQLITE_QUEUE, runner_for, write_check_file

pytestmark = pytest.mark.slow

STALE_FAILURE = Check("held_up", "a failed job")
KILLED_AFTER_FAILURE = Check("killed", "a failed job")

BY_ID = """
import os, sqlite3, time
from fencepost import did

LEASE_S = 61
CLAIM = '''UPDATE jobs SET state = 1, token = token + 1, until = :now + 60
           WHERE id = (SELECT min(id) FROM jobs WHERE state = 0) RETURNING id, token'''

def run(sql, *values):
    return sqlite3.connect("jobs.db", isolation_level=None).execute(sql, *values).fetchall()

def make():
    run("PRAGMA journal_mode = WAL")
    run("CREATE TABLE payloads (id INTEGER PRIMARY KEY, name)")
    run("CREATE TABLE jobs (id INTEGER PRIMARY KEY, state DEFAULT 0, token DEFAULT 0, until DEFAULT 0)")
    run("CREATE TABLE log (name, outcome)")
    run("CREATE TABLE workers (pid PRIMARY KEY, name, outcome)")

def put(job):
    run("INSERT INTO payloads (name) VALUES (?)", (job,))
    run("INSERT INTO jobs DEFAULT VALUES")

def worker():
    run("UPDATE jobs SET state = 0 WHERE state = -1")  # only a later worker takes over what this one has marked
    run("UPDATE jobs SET state = -1 WHERE state = 1 AND until < ?", (time.time(),))
    while True:
        for id, token in run(CLAIM, {"now": time.time()}):
            [(name,)] = run(f"SELECT name FROM payloads WHERE id = {id}")
            try:
                did(name)
                state = 2
            except ConnectionError:
                state = 3
            run(f"UPDATE jobs SET state = {state} WHERE id = {id} AND token = {token}")
            run("INSERT INTO log VALUES (?, ?)", (name, state))
            run("REPLACE INTO workers VALUES (?, ?, ?)", (os.getpid(), name, state))
        time.sleep(0.05)
"""

STREAM = """
import os, time, redis
from fencepost import did

LEASE_S = 61

def connect():
    return redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)

def make():
    connect().xgroup_create("jobs", "all", id="0", mkstream=True)

def put(job):
    connect().xadd("jobs", {"name": job})

def worker():
    client, me = connect(), str(os.getpid())
    while True:
        messages = client.xautoclaim("jobs", "all", me, 60_000, count=1)[1]
        for _, new in [] if messages else client.xreadgroup("all", me, {"jobs": ">"}, count=1):
            messages = new
        for id, fields in messages:
            try:
                did(fields["name"])
            except ConnectionError:
                client.pipeline().xack("jobs", "all", id).xadd("dead", fields).set(f"end:{id}", "no", 10**6).execute()
            else:
                client.pipeline().xack("jobs", "all", id).set(f"end:{id}", "yes", 10**6).execute()
        time.sleep(0.05)
"""

IN_FILES = """
import contextlib, pathlib, time
from fencepost import did

LEASE_S = 61

def put(job):
    pathlib.Path(f"{job}.0.job").touch()

def worker():
    while True:
        for file in sorted(pathlib.Path().glob("*.job")):
            name, due, _ = file.name.split(".")
            with contextlib.suppress(FileNotFoundError):
                if int(due) <= time.time():
                    file = file.rename(f"{name}.{int(time.time()) + 60}.job")
                    try:
                        did(name)
                        file.unlink()
                    except ConnectionError:
                        file.rename(f"{name}.0.job")
        time.sleep(0.05)
"""

LEASING_WORKER_THAT_WAITS = """
def worker():  # it exits if a job raises
    con = connect()
    first = "(SELECT min(id) FROM jobs WHERE status = 'new' OR status < datetime('now'))"
    take = f"UPDATE jobs SET status = datetime('now', '+9 minutes') WHERE id = {first} RETURNING id, name"
    while True:
        for id, name in con.execute(take).fetchall():
            did(name)
            finish(con, id)
        time.sleep(0.05)
"""

TWO_SERVERS = """
import os, time, psycopg, redis
from fencepost import did

def sql(statement, *values):
    with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as con:
        cursor = con.execute(statement, values)
        return cursor.fetchall() if cursor.description else None

def make():
    sql("CREATE TABLE jobs (id serial, name text, state text DEFAULT 'open')")

def put(job):
    [(id,)] = sql("INSERT INTO jobs (name) VALUES (%s) RETURNING id", job)
    redis.Redis.from_url(os.environ["REDIS_URL"]).rpush("ready", id)

def worker():
    server = redis.Redis.from_url(os.environ["REDIS_URL"])
    for (id,) in sql("SELECT id FROM jobs WHERE state = 'open'"):
        server.rpush("ready", id)
    while True:
        if id := server.lpop("ready"):
            for (name,) in sql("SELECT name FROM jobs WHERE id = %s AND state = 'open'", int(id)):
                did(name)
                sql("UPDATE jobs SET state = 'done' WHERE id = %s", int(id))
        time.sleep(0.05)
"""


def test_a_fenced_queue_may_keep_a_log_and_a_table_of_workers(tmp_path):
    assert_passed(check_source(tmp_path, BY_ID, STALE_FAILURE))


def test_a_dropped_result_is_found_under_an_id_after_a_late_takeover(tmp_path):
    result = check_source(tmp_path, replace_once(BY_ID, "token = {token}", "state = 1"), STALE_FAILURE)
    assert result.status is Status.FAILED, result.message
    assert "worker 1 replaced '1' with '3' in state of jobs" in str(result.finding.diagnostic.difference)


def test_a_result_in_an_expiring_key_is_overwritten(tmp_path):
    result = check_source(tmp_path, STREAM, STALE_FAILURE)
    assert result.status is Status.FAILED, result.message
    assert "replaced 'yes' with 'no' in value of end:*-*" in str(result.finding.diagnostic.difference)


def test_a_job_that_is_taken_from_its_successor_must_not_end_up_among_the_dead_as_well(tmp_path):
    in_two_places = replace_once(STREAM, '.set(f"end:{id}", "no", 10**6)', "")
    result = check_source(tmp_path, in_two_places, STALE_FAILURE)
    assert (result.status, result.finding.diagnostic.kind) == (Status.FAILED, Kind.STALE_WRITE)


def test_a_dead_letter_in_a_stream_is_owed(tmp_path):
    assert_passed(check_source(tmp_path, STREAM, KILLED_AFTER_FAILURE))
    in_two_steps = replace_once(
        STREAM,
        'client.pipeline().xack("jobs", "all", id).xadd',
        'client.xack("jobs", "all", id); client.pipeline().xadd',
    )
    assert check_source(tmp_path, in_two_steps, KILLED_AFTER_FAILURE).finding.diagnostic.kind is Kind.JOB_LOST


def test_a_kill_comes_between_the_steps_that_move_a_file(tmp_path):
    assert_passed(check_source(tmp_path, IN_FILES, KILLED_AFTER_FAILURE))
    in_two_steps = replace_once(IN_FILES, 'file.rename(f"{name}.0.job")', "file.unlink(); put(name)")
    result = check_source(tmp_path, in_two_steps, KILLED_AFTER_FAILURE)
    assert result.message == "job 'a' is lost if it raises, and the worker is killed just after executing os.unlink"


def test_a_job_is_lost_between_postgres_and_redis(tmp_path):
    assert_passed(check_source(tmp_path, TWO_SERVERS, Check("killed", "LPOP ready #1")))
    without_sweeper = replace_once(TWO_SERVERS, 'server.rpush("ready", id)\n    while', "pass\n    while")
    with runner_for(tmp_path, without_sweeper) as runner:
        assert Check("killed", "UPDATE jobs SET state #1") in runner.checks
        result = runner.run(Check("stopped", "LPOP ready #1"))
    diagnostic = result.finding.diagnostic
    assert (diagnostic.kind, result.finding.reproduction) == (Kind.JOB_LOST, Reproduction.NOT_RUN)
    assert "the storage still has 'open' in table" in diagnostic.notes[0]


def test_the_reproducer_of_a_worker_with_two_servers_shows_the_bug(tmp_path):
    racy = TWO_SERVERS + 'PROMISE = {"killed": "exactly once"}\n'
    result = check_source(tmp_path, racy, Check("killed", "did a #1"))
    assert (result.finding.diagnostic.kind, result.finding.reproduction) == (
        Kind.JOB_DUPLICATED,
        Reproduction.CONFIRMED,
    )


@pytest.mark.parametrize(
    ("source", "check", "text", "topic"),
    [
        pytest.param(
            SQLITE_QUEUE + MARKING_WORKER + 'PROMISE = "at most once"',
            "held_up[the start of job a #1]",
            "no other worker took over the job of a paused one",
            Topic.ADVICE,
            id="no takeover",
        ),
        pytest.param(
            SQLITE_QUEUE + 'connect().execute("CREATE TABLE created_by_the_import (id)")' + LEASING_WORKER_THAT_WAITS,
            "held_up[the start of job a #1]",
            "could not learn how a success is stored after a takeover",
            Topic.GAP,
            id="no sample of a takeover",
        ),
        pytest.param(IN_FILES, "held_up[did a #1]", "no stored result tells", Topic.ADVICE, id="no result"),
        pytest.param(
            replace_once(IN_FILES, 'file.rename(f"{name}.0.job")', "file.unlink()"),
            "killed[a failed job]",
            "no lasting record of a job that is given up",
            Topic.ADVICE,
            id="no dead letter",
        ),
        pytest.param(
            IN_FILES,
            "killed[did a #1]",
            "files whose content Fencepost does not read (*.*.job)",
            Topic.ADVICE,
            id="files",
        ),
        pytest.param(
            REDIS_QUEUE + "import sqlite3\ndef worker():\n    sqlite3.connect('own.db').execute('CREATE TABLE t (a)')\n"
            "    while job := connect().lpop('jobs'): did(job)\nPROMISE = 'at most once'",
            "stopped[did a #1]",
            "files whose content Fencepost does not read (own.db)",
            Topic.ADVICE,
            id="SQLite beside a server",
        ),
    ],
)
def test_the_run_names_what_was_not_seen(source, check, text, topic, tmp_path):
    notices = []
    technique, _, part = check.removesuffix("]").partition("[")
    with Runner(write_check_file(tmp_path, source), context=RunnerContext(on_notice=notices.append)) as runner:
        runner.run(Check(technique, part))
    assert [notice.topic for notice in notices if text in notice.text] == [topic]
    assert topic is Topic.GAP or Topic.GAP not in {notice.topic for notice in notices}

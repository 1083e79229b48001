"""A job must run, and run once, whenever it is enqueued."""

import pytest

from fencepost.findings.kinds import Kind, Trigger
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from tests.gate.techniques.support import replace_once
from tests.gate.workers.check_files import LEASING_WORKER, MARKING_WORKER, SQLITE_QUEUE, runner_for

pytestmark = pytest.mark.slow

EARLY_JOBS = Check("enqueued", "before the worker starts")
IDLE_WORKERS = Check("enqueued", "idle workers")

ANNOUNCING_QUEUE = """
import select, psycopg2
from fencepost import did

def connect():
    con = psycopg2.connect("")
    con.autocommit = True
    return con

def make():
    connect().cursor().execute("CREATE TABLE jobs (name text)")

def put(job):
    connect().cursor().execute("INSERT INTO jobs VALUES (%s); NOTIFY jobs, %s", [job, job])

def listen():
    listener = connect()
    listener.cursor().execute("LISTEN jobs")
    return listener

def messages(listener):
    while True:
        while listener.notifies:  # one may have come with the response to LISTEN
            yield listener.notifies.pop(0).payload
        select.select([listener], [], [])
        listener.poll()

def drain():
    cursor = connect().cursor()
    while True:
        free = "SELECT name FROM jobs LIMIT 1 FOR UPDATE SKIP LOCKED"
        cursor.execute(f"DELETE FROM jobs WHERE name = ({free}) RETURNING name")
        if not cursor.rowcount:
            return
        did(cursor.fetchone()[0])

def worker():
"""
CORRECT = "listener = listen(); drain()\n    for _ in messages(listener): drain()"
LISTENS_TOO_LATE = "drain()\n    for _ in messages(listen()): drain()"
DOES_NOT_LOOK_AT_THE_START = "for _ in messages(listen()): drain()"
TRUSTS_MESSAGES = "listener = listen(); drain()\n    for job in messages(listener): did(job)"
ONLY_LISTENS = "for job in messages(listen()): did(job)"


def announcing(worker, options=""):
    return f"{ANNOUNCING_QUEUE}    {worker}\n{options}"


def results_of_enqueued(directory, source):
    with runner_for(directory, source) as runner:
        return {check.part: runner.run(check) for check in runner.checks if check.technique == "enqueued"}


def test_a_worker_that_listens_and_then_looks_passes(tmp_path):
    results = results_of_enqueued(tmp_path, announcing(CORRECT))
    assert {"idle workers", "LISTEN jobs #1", "the start of job b #1", "before the worker starts"} < set(results)
    assert {part: result.message for part, result in results.items() if result.status is not Status.PASSED} == {}


def test_a_job_that_arrives_between_looking_and_listening_is_overlooked(tmp_path):
    results = results_of_enqueued(tmp_path, announcing(LISTENS_TOO_LATE))
    [result] = [result for result in results.values() if result.failed]
    diagnostic = result.finding.diagnostic
    assert result.message == "job 'c' does not run if it reaches the worker just after executing DELETE"
    assert (diagnostic.kind, diagnostic.trigger) == (Kind.JOB_DELAYED, Trigger.ARRIVAL)
    assert "subscribe first" in diagnostic.help
    assert result.finding.reproduction is Reproduction.CONFIRMED


def test_a_job_that_is_both_found_and_announced_runs_twice(tmp_path):
    with runner_for(tmp_path, announcing(TRUSTS_MESSAGES)) as runner:
        result = runner.run(Check("enqueued", "LISTEN jobs #1"))
    assert (result.status, result.finding.diagnostic.kind) == (Status.FAILED, Kind.JOB_DUPLICATED)
    assert result.finding.reproduction is Reproduction.CONFIRMED


def test_a_job_that_was_enqueued_before_the_start_must_not_wait_for_the_next_one(tmp_path):
    with runner_for(tmp_path, announcing(DOES_NOT_LOOK_AT_THE_START)) as runner:
        early = runner.run(EARLY_JOBS)
        idle = runner.run(IDLE_WORKERS)
    assert early.message == "job 'a' does not run if it is enqueued before the worker starts"
    assert (early.status, early.finding.reproduction) == (Status.FAILED, Reproduction.CONFIRMED)
    assert idle.status is Status.PASSED, idle.message


def test_a_worker_that_only_listens_gets_a_verdict(tmp_path):
    with runner_for(tmp_path, announcing(ONLY_LISTENS, 'PROMISE = "at most once"')) as runner:
        results = {check: runner.run(check) for check in runner.checks}
    early, idle = results.pop(EARLY_JOBS), results.pop(IDLE_WORKERS)
    assert (early.status, early.finding.diagnostic.kind) == (Status.WARNING, Kind.JOB_LOST)
    assert (idle.status, idle.finding.diagnostic.kind) == (Status.FAILED, Kind.JOB_DUPLICATED)
    assert idle.finding.reproduction is Reproduction.CONFIRMED
    assert {(result.status, result.is_applicable) for result in results.values()} == {(Status.SKIPPED, True)}


def test_a_worker_that_looks_only_at_its_start_overlooks_later_jobs(tmp_path):
    with runner_for(tmp_path, SQLITE_QUEUE + replace_once(MARKING_WORKER, "sleep(0.05)", "sleep(1e8)")) as runner:
        result = runner.run(IDLE_WORKERS)
    assert result.message == "job 'a' does not run if it is enqueued while 3 workers are idle"


def test_a_worker_that_polls_rarely_passes(tmp_path):
    with runner_for(tmp_path, SQLITE_QUEUE + replace_once(MARKING_WORKER, "sleep(0.05)", "sleep(1800)")) as runner:
        result = runner.run(IDLE_WORKERS)
    assert result.status is Status.PASSED, result.message


def test_no_job_can_arrive_while_the_worker_locks_the_producer_out(tmp_path):
    queue = replace_once(SQLITE_QUEUE, "isolation_level=None", "isolation_level=None, timeout=0")
    worker = replace_once(
        MARKING_WORKER, "time.sleep(0.05)", 'con.execute("BEGIN IMMEDIATE"); con.commit(); time.sleep(1e8)'
    )
    with runner_for(tmp_path, queue + worker) as runner:
        result = runner.run(Check("enqueued", "BEGIN IMMEDIATE #1"))
    assert (result.status, result.is_applicable) == (Status.SKIPPED, False)


def test_a_worker_may_exit_when_it_finds_no_job(tmp_path):
    results = results_of_enqueued(tmp_path, SQLITE_QUEUE + LEASING_WORKER)
    idle = results.pop("idle workers")
    assert (idle.status, idle.is_applicable) == (Status.SKIPPED, False)
    assert {result.status for result in results.values()} == {Status.PASSED}

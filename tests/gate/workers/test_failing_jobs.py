"""Jobs that raise, reads that go stale, and jobs that wait in a backlog. Each bug is one change to a correct worker."""

import sys

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.runner import Check, Status
from fencepost.gate.runner.worker_suite import JOBS_STILL_RETRIED
from fencepost.gate.workers.failing import Fate
from fencepost.gate.workers.retries import MAX_ATTEMPTS, Retries
from tests.cli.helpers import run
from tests.gate.techniques.support import assert_passed, replace_once
from tests.gate.workers.check_files import runner_for

pytestmark = pytest.mark.slow

CORRECT = """
import sqlite3, time
from fencepost import did

LEASE_S = 61
DUE = "status = 'open' AND due <= :now AND alive_at <= :now - 60"
FENCE = "name = :job AND token = :token"

def connect():
    return sqlite3.connect("jobs.db", isolation_level=None)

def make():
    connect().execute("CREATE TABLE jobs (name, status, token, attempts, due, alive_at)")
    connect().execute("CREATE TABLE dead (name)")

def put(job):
    connect().execute("INSERT INTO jobs VALUES (?, 'open', 0, 0, 0, ?)", (job, time.time() - 60))

def fail(con, lease, attempts):
    if attempts < 2:
        retry = "UPDATE jobs SET status = 'open', attempts = attempts + 1, due = :now + 30, alive_at = 0"
        con.execute(f"{retry} WHERE {FENCE}", lease)
        return
    con.execute("BEGIN IMMEDIATE")
    if con.execute(f"DELETE FROM jobs WHERE {FENCE}", lease).rowcount:
        con.execute("INSERT INTO dead VALUES (:job)", lease)
    con.execute("COMMIT")

def attempt(con, job):
    claim = f"UPDATE jobs SET token = token + 1, alive_at = :now WHERE name = :job AND {DUE}"
    claimed = con.execute(claim + " RETURNING token, attempts", {"job": job, "now": time.time()}).fetchall()
    for token, attempts in claimed:
        lease = {"job": job, "token": token, "now": time.time()}
        try:
            did(job)
        except ConnectionError:
            fail(con, lease, attempts)
        else:
            con.execute(f"UPDATE jobs SET status = 'done' WHERE {FENCE}", lease)

def worker():
    con = connect()
    while True:
        for (job,) in con.execute(f"SELECT name FROM jobs WHERE {DUE} ORDER BY name", {"now": time.time()}).fetchall():
            attempt(con, job)
        time.sleep(0.1)
"""
EVERY_ATTEMPT = Check("raised", "every attempt")
FIRST_ATTEMPT = Check("raised", "the first attempt")
KILL = Check("killed", "a failed job")
PAUSE = Check("held_up", "a failed job")
PENDING_RETRY = Check("held_up", "a pending retry")
BACKLOG = Check("together", "backlog")


def result_of(directory, source, check):
    with runner_for(directory, source) as runner:
        assert check in runner.checks
        return runner.run(check)


@pytest.mark.parametrize(
    "check", [EVERY_ATTEMPT, FIRST_ATTEMPT, KILL, PAUSE, PENDING_RETRY, BACKLOG], ids=lambda check: check.name
)
def test_a_correct_worker_passes(tmp_path, check):
    assert_passed(result_of(tmp_path, CORRECT, check))


@pytest.mark.parametrize(
    ("old", "new", "check", "status", "kind"),
    [
        pytest.param(
            '        con.execute("INSERT INTO dead',
            '        con.execute("COMMIT"); con.execute("BEGIN"); con.execute("INSERT INTO dead',
            KILL,
            Status.FAILED,
            Kind.JOB_LOST,
            id="a dead letter is moved in two steps",
        ),
        pytest.param(
            '"{retry} WHERE {FENCE}"',
            '"{retry} WHERE name = :job"',
            PAUSE,
            Status.FAILED,
            Kind.STALE_WRITE,
            id="no fence",
        ),
        pytest.param(
            "WHERE name = :job AND {DUE}",
            "WHERE name = :job AND status = 'open' AND alive_at <= :now - 60",
            PENDING_RETRY,
            Status.FAILED,
            Kind.EARLY_RETRY,
            id="the claim ignores the back-off",
        ),
        pytest.param(
            "token + 1, alive_at = :now",
            "token + 1, alive_at = alive_at + 60",
            BACKLOG,
            Status.FAILED,
            Kind.JOB_DUPLICATED,
            id="the lease counts from the enqueue",
        ),
    ],
)
def test_a_bug_is_found(tmp_path, old, new, check, status, kind):
    result = result_of(tmp_path, replace_once(CORRECT, old, new), check)
    assert result.status is status, result.message
    assert result.finding.diagnostic.kind is kind, result.message


def test_a_missing_fence_does_not_hide_an_early_retry(tmp_path):
    source = replace_once(CORRECT, '"{retry} WHERE {FENCE}"', '"{retry} WHERE name = :job"')
    source = replace_once(source, "name = :job AND {DUE}", "name = :job AND status = 'open' AND alive_at <= :now - 60")
    with runner_for(tmp_path, source) as runner:
        kinds = [runner.run(check).finding.diagnostic.kind for check in (PAUSE, PENDING_RETRY)]
    assert kinds == [Kind.STALE_WRITE, Kind.EARLY_RETRY]


def test_a_worker_is_paused_once_its_read_no_longer_locks_out_the_others(tmp_path):
    with runner_for(tmp_path, CORRECT) as runner:
        pauses = [check.part for check in runner.checks if check.technique == "held_up" and "SELECT" in check.part]
    assert pauses == ["the answer to SELECT name FROM jobs #1"]


def test_a_job_that_keeps_failing_must_not_hold_up_the_others(tmp_path):
    source = replace_once(CORRECT, "ORDER BY name", "ORDER BY name LIMIT 1")
    source = replace_once(source, "attempts = attempts + 1, due = :now + 30, ", "")
    result = result_of(tmp_path, source, EVERY_ATTEMPT)
    assert (result.status, result.finding.diagnostic.kind) == (Status.WARNING, Kind.JOB_DELAYED)


def test_a_retry_is_required_only_if_it_is_promised(tmp_path):
    source = replace_once(CORRECT, "attempts < 2", "False")
    assert_passed(result_of(tmp_path, source, FIRST_ATTEMPT))
    result = result_of(tmp_path, source + "PROMISE = {'raised': 'at least once'}", FIRST_ATTEMPT)
    assert (result.status, result.finding.diagnostic.kind) == (Status.FAILED, Kind.JOB_LOST)


@pytest.mark.parametrize("attempts", [6, MAX_ATTEMPTS, MAX_ATTEMPTS + 1])
def test_a_dead_letter_is_no_lost_job_however_many_attempts_precede_it(tmp_path, attempts):
    source = replace_once(CORRECT, "attempts < 2", f"attempts < {attempts - 1}")
    source = replace_once(source, "due = :now + 30", "due = 0")
    with runner_for(tmp_path, source) as runner:
        assert runner.run(EVERY_ATTEMPT).stats[JOBS_STILL_RETRIED] == (attempts >= MAX_ATTEMPTS)
        assert_passed(runner.run(KILL))


@pytest.mark.parametrize(
    ("times", "fate"), [(1, Fate.RETRY), (MAX_ATTEMPTS - 1, Fate.NOTHING), (MAX_ATTEMPTS, Fate.NOTHING)]
)
def test_no_attempt_is_expected_beyond_those_that_were_seen(times, fate):
    retries = Retries(
        "a",
        MAX_ATTEMPTS,
        gives_up=False,
        backoffs_s=(0,),
        first_delay_s=0,
        given_up={},
        failpoints=(),
        starts=(),
        evidence=None,
    )
    assert retries.failing(times).fate is fate


def test_the_reproducer_of_a_stale_write_fails_if_the_job_runs_again(tmp_path):
    source = replace_once(CORRECT, '"{retry} WHERE {FENCE}"', '"{retry} WHERE name = :job"')
    program = "\n".join(result_of(tmp_path, source, PAUSE).reproducer)
    (tmp_path / "reproduce.py").write_text(program)
    shown = run(tmp_path, sys.executable, "reproduce.py", TMPDIR=str(tmp_path.parent))
    assert (shown.returncode, shown.stdout.splitlines()[-1]) == (1, "This run showed the bug.")

    (tmp_path / "reproduce.py").write_text(replace_once(program, "{retry} WHERE name = :job", "{retry} WHERE {FENCE}"))
    fixed = run(tmp_path, sys.executable, "reproduce.py", TMPDIR=str(tmp_path.parent))
    assert fixed.returncode == 2
    assert "completions: {'a': 1, 'b': 1}" in fixed.stdout


WAITS_IN_REDIS = """
import os, time, redis
from fencepost import did

LEASE_S = 61
CLAIM = '''local job = redis.call('ZRANGEBYSCORE', 'jobs', 0, ARGV[1], 'LIMIT', 0, 1)[1]
if job then redis.call('ZADD', 'jobs', ARGV[1] + 30, job) end
return job'''

def connect():
    return redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True, socket_timeout=5)

def put(job):
    connect().zadd("jobs", {job: 0})

def worker():
    client = connect()
    while True:
        if job := client.eval(CLAIM, 0, time.time()):
            try:
                did(job)
            except ConnectionError:
                if client.hincrby("failures", job) < 5:
                    continue
                client.zrem("jobs", job)
                client.rpush("dead", job)
            client.zrem("jobs", job)
        client.blpop("wake", 1)
"""


def test_a_leap_over_a_backoff_expires_no_socket_timeout(tmp_path):
    assert result_of(tmp_path, WAITS_IN_REDIS, KILL).message.startswith("job 'a' is lost if it raises 5 times")

"""A job that outlasts its lease runs twice, unless a heartbeat or a time limit prevents that."""

import pytest

from fencepost.findings.kinds import Kind, Trigger
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from tests.gate.workers.check_files import runner_for

pytestmark = pytest.mark.integration

LEASED_QUEUE = """
import asyncio, multiprocessing, signal, sqlite3, threading, time
from fencepost import did

LEASE_S = {lease_s}
PROMISE = {promise!r}

def execute(sql, *values):
    con = sqlite3.connect("queue.db", isolation_level=None, timeout=60)
    con.execute("PRAGMA synchronous = OFF")
    return con.execute(sql, values).fetchall()

def make():
    execute("CREATE TABLE jobs (name, due)")

def put(job):
    execute("INSERT INTO jobs VALUES (?, 0)", job)

def renew(job):
    execute("UPDATE jobs SET due = ? WHERE name = ?", time.time() + LEASE_S, job)

def renew_forever(job):
    while True:
        time.sleep(LEASE_S / 2)
        renew(job)

def worker():
    claim = "UPDATE jobs SET due = ? WHERE name = (SELECT min(name) FROM jobs WHERE due < ?) RETURNING name"
    while True:
        for (job,) in execute(claim, time.time() + LEASE_S, time.time()):
            try:
                run(job)
            except TimeoutError:
                continue
            execute("DELETE FROM jobs WHERE name = ?", job)
        time.sleep(1)
"""

NO_HEARTBEAT = "run = did"

HEARTBEAT_THREAD = """
def run(job):
    threading.Thread(target=renew_forever, args=[job], daemon=True).start()
    did(job)
"""

HEARTBEAT_OF_PARENT = """
def run(job):
    threading.Thread(target=renew_forever, args=[job], daemon=True).start()
    child = multiprocessing.get_context("fork").Process(target=did, args=[job])
    child.start()
    child.join()
"""

HEARTBEAT_TASK = """
async def beat(job):
    while True:
        await asyncio.sleep(LEASE_S / 2)
        renew(job)

def send(job):
    did(job)

async def handle(job):
    heartbeat = asyncio.create_task(beat(job))
    await asyncio.sleep(0)
    {body}

def run(job):
    asyncio.run(handle(job))
"""

TIME_LIMIT = """
def time_out(*_):
    raise TimeoutError

def run(job):
    signal.signal(signal.SIGALRM, time_out)
    signal.alarm(LEASE_S - 5)
    did(job)
    signal.alarm(0)
"""

# The checks run in the process that imports the check file, which ``monkeypatch`` cannot reach.
NO_BUDGET = """
import sys
if slow := sys.modules.get("fencepost.gate.workers.slow"):
    slow.BUDGET_S = 0
"""

SLOW = Check("slow", "the start of job a #1", effort=10)  # so that even a busy machine gets to the end of the lease
TOGETHER = Check("together", "1")


def result_of(directory, check, job, *, lease_s=60, promise="exactly once"):
    with runner_for(directory, LEASED_QUEUE.format(lease_s=lease_s, promise=promise) + job) as runner:
        assert check.name in {offered.name for offered in runner.checks}
        return runner.run(check)


@pytest.mark.slow
@pytest.mark.parametrize(
    "job",
    [
        pytest.param(HEARTBEAT_THREAD, id="thread"),
        pytest.param(HEARTBEAT_OF_PARENT, id="parent process"),
        pytest.param(HEARTBEAT_TASK.format(body="did(job)"), id="task"),
        pytest.param(HEARTBEAT_TASK.format(body="await asyncio.to_thread(send, job)"), id="task and thread pool"),
        pytest.param(TIME_LIMIT, id="time limit"),
    ],
)
def test_a_slow_job_is_protected(job, tmp_path):
    result = result_of(tmp_path, SLOW, job)
    assert result.status is Status.PASSED, result.message
    assert result.stats.by_key()["seconds of a slow job"] > 55


def test_a_job_that_has_not_reached_the_lease_is_no_pass(tmp_path):
    result = result_of(tmp_path, SLOW, NO_BUDGET + NO_HEARTBEAT, lease_s=86_400)
    assert result.status is Status.SKIPPED
    assert "without a duplicate, but the lease is 86,400 s" in result.message


@pytest.mark.slow
def test_a_slow_job_without_a_heartbeat_runs_twice(tmp_path):
    result = result_of(tmp_path, SLOW, NO_HEARTBEAT, lease_s=2)
    diagnostic = result.finding.diagnostic
    assert (result.status, diagnostic.kind, diagnostic.trigger) == (
        Status.FAILED,
        Kind.JOB_DUPLICATED,
        Trigger.SLOW_JOB,
    )
    assert diagnostic.help.startswith("keep the job claimed")
    assert result.finding.reproduction is Reproduction.CONFIRMED


@pytest.mark.slow
def test_a_job_that_blocks_its_heartbeat_task_is_a_warning_if_duplicates_are_permitted(tmp_path):
    result = result_of(tmp_path, SLOW, HEARTBEAT_TASK.format(body="send(job)"), promise="at least once")
    assert result.status is Status.WARNING
    assert result.finding.diagnostic.help.startswith("the job blocks the event loop")


def test_a_file_can_accept_that_a_slow_job_runs_again(tmp_path):
    source = LEASED_QUEUE.format(lease_s=60, promise={"slow": "at least once"}) + NO_HEARTBEAT
    with runner_for(tmp_path, source) as runner:
        assert "slow" not in {check.technique for check in runner.checks}


@pytest.mark.slow
@pytest.mark.parametrize(("job_s", "status"), [(50, Status.PASSED), (70, Status.FAILED)])
def test_a_job_that_sleeps_after_its_effect_is_waited_for(job_s, status, tmp_path):
    result = result_of(tmp_path, TOGETHER, f"def run(job): did(job); time.sleep({job_s})")
    assert result.status is status, result.message


def test_concurrent_jobs_that_sleep_after_their_effect_are_waited_for(tmp_path):
    in_threads = """
def finish(job):
    time.sleep(LEASE_S + 5)
    execute("DELETE FROM jobs WHERE name = ?", job)

def run(job):
    did(job)
    threading.Thread(target=finish, args=[job]).start()
    raise TimeoutError  # so that the loop does not acknowledge the job
"""
    assert result_of(tmp_path, TOGETHER, in_threads, lease_s=25).finding.diagnostic.kind is Kind.JOB_DUPLICATED


@pytest.mark.slow
@pytest.mark.parametrize(
    ("promise", "status"), [({"stopped": "exactly once"}, Status.FAILED), ("at least once", Status.WARNING)]
)
def test_a_duplicate_without_any_fault_is_a_finding(promise, status, tmp_path):
    inclusive_range = """
def worker():
    last = ""
    while True:
        if execute("SELECT 1 FROM jobs WHERE name > ?", last):
            for (last,) in execute("SELECT name FROM jobs WHERE name >= ? ORDER BY name LIMIT ?", last, len(last) + 1):
                did(last)
        else:
            return
"""
    result = result_of(tmp_path, TOGETHER, inclusive_range, promise=promise)
    assert (result.status, result.finding.diagnostic.kind) == (status, Kind.JOB_DUPLICATED)
    if status is Status.FAILED:
        assert result.message == "job 'a' runs twice with a single worker and no fault"
        assert result.finding.reproduction is Reproduction.CONFIRMED

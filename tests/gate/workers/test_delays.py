"""A delayed job gives the worker's scheduler work, and is owed only once it is due."""

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from tests.gate.techniques.support import replace_once
from tests.gate.workers.check_files import runner_for

pytestmark = pytest.mark.slow

SCHEDULER = """
import sqlite3, time
from fencepost import did

PROMISE = "at most once"

def connect():
    return sqlite3.connect("queue.db", isolation_level=None)

def make():
    connect().executescript("PRAGMA journal_mode = WAL; CREATE TABLE ready (job); CREATE TABLE schedule (job, due)")

def put(job, delay_s=(0, 1)):
    if delay_s:
        connect().execute("INSERT INTO schedule VALUES (?, ?)", (job, time.time() + delay_s))
    else:
        connect().execute("INSERT INTO ready VALUES (?)", (job,))

def worker():
    db = connect()
    while True:
        for (job,) in db.execute("SELECT job FROM schedule WHERE due <= ?", (time.time(),)).fetchall():
            if db.execute("DELETE FROM schedule WHERE job = ?", (job,)).rowcount:
                db.execute("INSERT INTO ready VALUES (?)", (job,))
        for (job,) in db.execute("DELETE FROM ready RETURNING job").fetchall():
            did(job)
        time.sleep(0.1)
"""
STALE_READ = "the answer to SELECT job FROM schedule #1 after the delay"

LEASES = """
import signal, sqlite3, threading, time
from fencepost import did

LEASE_S = 10

def connect():
    return sqlite3.connect("queue.db", isolation_level=None)

def make():
    connect().executescript("PRAGMA journal_mode = WAL; CREATE TABLE jobs (job, due, lease DEFAULT 0)")

def put(job, delay_s=(0, 7200)):
    connect().execute("INSERT INTO jobs (job, due) VALUES (?, ?)", (job, time.time() + delay_s))

def run(job):
    did(job)
    connect().execute("DELETE FROM jobs WHERE job = ?", (job,))

def worker():
    stop = []
    signal.signal(signal.SIGTERM, lambda *_: stop.append(True))
    db = connect()
    while not stop:
        claim = "UPDATE jobs SET lease = :now + 10 WHERE lease < :now AND due <= :now RETURNING job, due"
        for job, due in db.execute(claim, {"now": time.time()}).fetchall():
            run(job)
        time.sleep(0.2)
"""


def test_a_scheduler_that_acts_on_a_stale_read_moves_a_job_twice(tmp_path):
    check = Check("held_up", STALE_READ, value="delay_s=1")
    with runner_for(tmp_path, replace_once(SCHEDULER, ".rowcount:", ":")) as runner:
        assert check in runner.checks
        result = runner.run(check)
    diagnostic = result.finding.diagnostic
    assert diagnostic.kind is Kind.JOB_DUPLICATED
    assert result.message.endswith("just after executing SELECT (with delay_s=1)")
    remarks = [entry.text for entry in diagnostic.timeline if entry.actor is None]
    assert remarks[:2] == ["jobs 'a' and 'b' are enqueued with delay_s=1", "the delay has passed"]
    assert "move a delayed job" in diagnostic.help
    assert "    'a': {'delay_s': 1},  # delay_s=1" in [line.replace('"', "'") for line in result.reproducer]
    assert result.finding.reproduction is Reproduction.CONFIRMED


def test_a_scheduler_that_moves_only_what_it_has_deleted_passes(tmp_path):
    with runner_for(tmp_path, SCHEDULER) as runner:
        result = runner.run(Check("held_up", STALE_READ, value="delay_s=1"))
    assert result.status is Status.PASSED, result.message


def test_no_job_is_lost_or_late_before_a_long_delay_has_passed(tmp_path):
    with runner_for(tmp_path, LEASES) as runner:
        checks = [check for check in runner.checks if check.value]
        checks.append(Check("stopped", "UPDATE jobs SET lease #1", value="delay_s=7200"))  # no job is due yet
        results = {check.name: runner.run(check) for check in checks}
    assert "together[long delay, delay_s=7200]" in results
    assert {name: result.message for name, result in results.items() if result.status is not Status.PASSED} == {}


def test_a_job_that_waits_in_memory_outlasts_its_lease(tmp_path):
    source = replace_once(LEASES, " AND due <= :now", "")
    source = replace_once(source, "    run(job)\n", "    threading.Timer(due - time.time(), run, [job]).start()\n")
    with runner_for(tmp_path, source) as runner:
        result = runner.run(Check("together", "long delay", value="delay_s=7200"))
    assert result.message.endswith("if its delay is longer than its lease (with delay_s=7200)")
    assert (result.status, result.finding.diagnostic.kind) == (Status.FAILED, Kind.JOB_DUPLICATED)


def test_a_worker_may_exit_while_no_job_is_due(tmp_path):
    with runner_for(tmp_path, replace_once(SCHEDULER, "time.sleep(0.1)", "return")) as runner:
        result = runner.run(Check("killed", "DELETE FROM schedule WHERE #1", value="delay_s=1"))
    assert result.status is Status.PASSED, result.message


def test_a_worker_without_a_scheduler_loses_a_delayed_job(tmp_path):
    with runner_for(tmp_path, replace_once(SCHEDULER, "due <= ?", "0 > ?") + "PROMISE = {}") as runner:
        assert {check.technique for check in runner.checks if check.value} == {"enqueued"}
        result = runner.run(Check("enqueued", "before the worker starts", value="delay_s=1"))
    assert (result.status, result.finding.diagnostic.kind) == (Status.FAILED, Kind.JOB_LOST)
    assert "look for due jobs" in result.finding.diagnostic.help

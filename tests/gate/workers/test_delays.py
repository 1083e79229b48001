"""A delayed job gives the worker's scheduler work, and is owed only once it is due."""

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.runner import Check, Status
from tests.corpus import source_of
from tests.gate.techniques.support import replace_once
from tests.gate.workers.check_files import runner_for

pytestmark = pytest.mark.slow

SCHEDULER = source_of("workers/scheduler")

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


def test_no_job_is_lost_or_late_before_a_long_delay_has_passed(tmp_path):
    with runner_for(tmp_path, LEASES) as runner:
        checks = [check for check in runner.checks if check.value]
        checks.append(Check("stopped", "UPDATE jobs SET lease #1", value="delay_s=7200"))  # no job is due yet
        results = {check.name: runner.run(check) for check in checks}
    assert "together[long delay, delay_s=7200]" in results
    assert {name: result.message for name, result in results.items() if result.status is not Status.PASSED} == {}


def test_a_worker_without_a_scheduler_loses_a_delayed_job(tmp_path):
    with runner_for(tmp_path, replace_once(SCHEDULER, "due <= ?", "0 > ?") + "PROMISE = {}") as runner:
        assert {check.technique for check in runner.checks if check.value} == {"enqueued"}
        result = runner.run(Check("enqueued", "before the worker starts", value="delay_s=1"))
    assert (result.status, result.finding.diagnostic.kind) == (Status.FAILED, Kind.JOB_LOST)
    assert "look for due jobs" in result.finding.diagnostic.help

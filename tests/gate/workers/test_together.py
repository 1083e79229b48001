"""``together`` passes only if its workers have competed for the jobs."""

import pytest

from fencepost.gate.runner import Check, Status
from tests.gate.workers.check_files import MARKING_WORKER, PEEKING_WORKER, SQLITE_QUEUE, runner_for

pytestmark = pytest.mark.slow

LATE_START = """
import os
_work = worker

def worker():
    try:
        os.mkdir("first")
    except FileExistsError:
        {}
    _work()
"""
POLLS_TOO_LATE = """
import _sqlite3  # its statements are not recorded

LEASE_S = 0.1

def _poll_late():
    while len(_sqlite3.connect("queue.db").execute("SELECT * FROM jobs WHERE status = 'new'").fetchall()) > 8:
        time.sleep(0.01)
    while True:
        connect().execute("SELECT * FROM jobs").fetchall()
        time.sleep(0.01)
""" + LATE_START.format("_poll_late()")
STILL_STARTING = LATE_START.format("while True: pass") + "LEASE_S = 0.1\n"
ON_STANDBY = LATE_START.format("while True: time.sleep(0.1)") + "LEASE_S = 0.1\n"
PREFETCHING_WORKER = """
def worker():
    con = connect()
    while True:
        for (name,) in con.execute(f"DELETE FROM jobs WHERE id < {time.time()} RETURNING name").fetchall():
            did(name)
        time.sleep(0.05)
"""


@pytest.mark.parametrize(
    ("worker", "part", "status"),
    [
        pytest.param(PEEKING_WORKER + LATE_START.format("time.sleep(5)"), "1", Status.FAILED, id="late and racy"),
        pytest.param(MARKING_WORKER + LATE_START.format("time.sleep(5)"), "1", Status.PASSED, id="late and correct"),
        pytest.param(PEEKING_WORKER + LATE_START.format("return"), "1", Status.SKIPPED, id="alone"),
        pytest.param(PEEKING_WORKER + LATE_START.format("return"), "backlog", Status.SKIPPED, id="backlog alone"),
        pytest.param(PEEKING_WORKER + POLLS_TOO_LATE, "1", Status.ERROR, id="too late"),
        pytest.param(PEEKING_WORKER + STILL_STARTING, "1", Status.ERROR, id="still starting"),
        pytest.param(PEEKING_WORKER + ON_STANDBY, "1", Status.SKIPPED, id="standby"),
        pytest.param(PREFETCHING_WORKER, "1", Status.PASSED, id="one takes all"),
    ],
)
def test_the_status_of_workers_that_miss_the_barrier(worker, part, status, tmp_path):
    with runner_for(tmp_path, SQLITE_QUEUE + worker) as runner:
        assert runner.run(Check("together", part)).status is status


@pytest.mark.parametrize(
    ("promise", "status"),
    [
        ({}, Status.FAILED),
        ({"killed": "at least once"}, Status.FAILED),
        ({"together": "at least once"}, Status.WARNING),
        ("at least once", Status.WARNING),
    ],
    ids=repr,
)
def test_a_duplicate_without_a_fault_is_an_error_unless_it_is_permitted(promise, status, tmp_path):
    with runner_for(tmp_path, f"{SQLITE_QUEUE}{PEEKING_WORKER}PROMISE = {promise!r}") as runner:
        assert runner.run(Check("together", "1")).status is status

"""A pause that a check causes takes no time out of a lease, however short that is."""

from types import SimpleNamespace

import pytest

from fencepost.deployment.launcher import Launcher
from fencepost.findings.kinds import Kind
from fencepost.gate.runner import Check, Status
from fencepost.gate.workers.clock import WarpedClock
from tests.gate.techniques.support import assert_passed, check_source, replace_once
from tests.gate.workers.lease_queues import POSTGRES_WORKER, SQLITE_WORKER

STALE_FAILURE = Check("held_up", "a failed job")
STALE_SUCCESS = Check("held_up", "the start of job a #1")

SHIPPED_QUEUE = """
import time
from fencepost import did
from fencepost import worker as queue

LEASE_S = 1

def now(): return time.time_ns() // 1_000_000
def make(): queue.open_queue("queue.db").close()
def put(job): queue.enqueue(queue.open_queue("queue.db"), {"id": job, "qty": 1}, now(), 60_000)
def send(event): did(event["id"]); return True

def worker():
    while True:
        if not queue.run_file("queue.db", "w", now, send, 0.5):
            time.sleep(0.05)
"""

# The checks run in the process that imports the check file, which ``monkeypatch`` cannot reach.
LATE_TURN = """
import sys
if stale_writes := sys.modules.get("fencepost.gate.workers.stale_writes"):
    def _wake_late(*arguments, wake_until=stale_writes.wake_until):  # as on a busy machine
        time.sleep(1.5)
        return wake_until(*arguments)
    stale_writes.wake_until = _wake_late
"""
LONG_BARRIER = """
import sys
if controller := sys.modules.get("fencepost.deployment.controller"):
    def _wait_long(self, count, timeout_s, start_together=controller.Deployment.start_together):
        return start_together(self, count, timeout_s + 3)  # as on a busy machine
    controller.Deployment.start_together = _wait_long
"""


def with_short_lease(source):
    return replace_once(replace_once(source, "LEASE_S = 61", "LEASE_S = 1"), "time.time() + 60", "time.time() + 1")


def by_the_clock_of_postgres(source):
    now = "extract(epoch FROM clock_timestamp())"
    return replace_once(replace_once(source, "{time.time() + 1}", f"{now} + 1"), "{time.time()}", now)


class Server:
    """Stands for the target of a run, and records the shift of its server's clock."""

    servers = ("redis",)
    resources = SimpleNamespace(services=())
    shift_s = 0

    def shift_clock(self, seconds):
        self.shift_s = seconds
        return True


@pytest.fixture
def server():
    return Server()


@pytest.fixture
def real_time(monkeypatch):
    """The real time of day, which only the test moves."""
    real_time = SimpleNamespace(seconds=1_800_000_000)
    monkeypatch.setattr("fencepost.gate.workers.clock.time", SimpleNamespace(time_ns=lambda: real_time.seconds * 10**9))
    return real_time


@pytest.fixture
def clock(server, tmp_path):
    return WarpedClock(server, Launcher(tmp_path, "mine", ()))


def time_of_day(clock, real_time):
    return clock.board.time_of_day_ns(lambda: real_time.seconds * 10**9) / 1e9


def near(seconds):
    return pytest.approx(seconds, abs=0.05)


@pytest.mark.unit
def test_a_held_clock_passes_its_limit_neither_by_itself_nor_by_a_jump(clock, real_time, server):
    start = time_of_day(clock, real_time)
    clock.hold(after_s=2)
    real_time.seconds += 1
    assert time_of_day(clock, real_time) == near(start + 1)
    real_time.seconds += 10
    assert time_of_day(clock, real_time) == near(start + 2)
    clock.leap(60)
    assert time_of_day(clock, real_time) == near(start + 2)
    real_time.seconds += 10
    clock.poll()
    assert real_time.seconds + server.shift_s == near(start + 2)


@pytest.mark.unit
def test_a_held_clock_is_set_back_from_the_time_that_it_shows(clock, real_time):
    start = time_of_day(clock, real_time)
    clock.hold()
    real_time.seconds += 10
    clock.advance(-3)
    assert time_of_day(clock, real_time) == near(start - 3)


@pytest.mark.unit
def test_a_released_clock_runs_on_from_where_it_was_held(clock, real_time):
    start = time_of_day(clock, real_time)
    clock.hold()
    clock.release(after_s=100)
    real_time.seconds += 10
    clock.poll()
    assert start < time_of_day(clock, real_time) == near(start)
    clock.leap(100)
    clock.poll()
    real_time.seconds += 5
    assert time_of_day(clock, real_time) == near(start + 5)


@pytest.mark.slow
@pytest.mark.parametrize(
    "source",
    [
        pytest.param(SHIPPED_QUEUE, id="the shipped queue"),
        pytest.param(by_the_clock_of_postgres(with_short_lease(POSTGRES_WORKER)), id="the clock of a server"),
    ],
)
def test_a_stale_worker_finds_the_lease_of_its_successor_unexpired(source, tmp_path):
    assert_passed(check_source(tmp_path, source + LATE_TURN, STALE_SUCCESS))


@pytest.mark.slow
def test_a_stale_heartbeat_does_not_shorten_the_lease_of_the_successor(tmp_path):
    heartbeat = """did(job); _run(f"UPDATE jobs SET until = {time.time() + 1} WHERE name = '{job}'")"""
    source = replace_once(with_short_lease(SQLITE_WORKER), "did(job)", heartbeat)
    assert_passed(check_source(tmp_path, source, STALE_SUCCESS))


@pytest.mark.slow
def test_a_missing_fence_is_found_despite_a_short_lease(tmp_path):
    source = replace_once(with_short_lease(SQLITE_WORKER), "token = {token}", "state = 'running'")
    result = check_source(tmp_path, source, STALE_FAILURE)
    assert (result.status, result.finding.diagnostic.kind) == (Status.FAILED, Kind.STALE_WRITE)


@pytest.mark.slow
def test_no_lease_expires_while_concurrent_workers_wait_for_each_other(tmp_path):
    in_order = replace_once(with_short_lease(SQLITE_WORKER), "WHERE {due}) AND", "WHERE state != 'done') AND")
    assert_passed(check_source(tmp_path, in_order + LONG_BARRIER, Check("together", "1")))

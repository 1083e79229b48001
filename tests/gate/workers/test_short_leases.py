"""A pause that a check causes takes no time out of a lease, however short that is."""

from types import SimpleNamespace

import pytest

from fencepost.deployment.launcher import Launcher
from fencepost.gate.workers.clock import WarpedClock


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


def test_a_held_clock_is_set_back_from_the_time_that_it_shows(clock, real_time):
    start = time_of_day(clock, real_time)
    clock.hold()
    real_time.seconds += 10
    clock.advance(-3)
    assert time_of_day(clock, real_time) == near(start - 3)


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

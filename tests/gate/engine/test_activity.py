"""The supervisor can always read which call is running, and so finds a call that hangs."""

import os
import signal

import pytest

from fencepost.gate.engine.activity import Activity, ActivityMonitor
from fencepost.gate.engine.fork import Fork
from fencepost.gate.runner import Status
from tests.gate.engine.counter import check_counter

MIN_READINGS = 200_000  # enough to see records that are half written
MAX_READINGS = 25 * MIN_READINGS  # on a busy machine, the fork may run only now and then

HANGS_IF_ANOTHER_CALL_IS_RUNNING = """
if not q["con"].execute("PRAGMA user_version").fetchone()[0]:
    q["con"].execute("PRAGMA user_version = 1")
    q["con"].execute("PRAGMA user_version = 0")
else:
    threading.Event().wait()
"""
HANGS_IN_THE_THIRD_FORK = """
if _is_in_a_fork():
    os.write(LOG, b"!" * 1000)
    is_last = os.fstat(LOG).st_size >= 3000
    threading.Event().wait(None if is_last else 0.3)
"""


def test_a_nested_call_gives_way_to_the_outer_one_when_it_ends():
    monitor = ActivityMonitor()
    with monitor.running("outer", on_reused_handle=True):
        outer = monitor.current()
        with monitor.running("inner"):
            assert monitor.current().call == "inner"
            assert not monitor.current().on_reused_handle
        assert monitor.current() == outer
    assert (outer.call, outer.on_reused_handle) == ("outer", True)
    assert monitor.current() == Activity()


def test_a_long_call_is_truncated_even_within_a_character():
    monitor = ActivityMonitor()
    with monitor.running("é" * 1000):
        assert monitor.current().call == "é" * 127 + "\N{REPLACEMENT CHARACTER}"


@pytest.mark.slow
def test_the_calls_of_a_fork_can_be_read_at_any_moment():
    monitor = ActivityMonitor()

    def make_calls(_pipe):
        while True:
            for call in ("take('a long name', 1)", "put()", ""):
                with monitor.running(call):
                    pass

    expected = {"", "take", "put("}
    beginnings = set()
    readings = 0
    with Fork(make_calls):
        while readings < MIN_READINGS or not expected <= beginnings:
            assert readings < MAX_READINGS, f"never read {expected - beginnings}"
            beginnings.add(monitor.current().call[:4])
            readings += 1


def test_the_call_of_a_killed_fork_stays_until_it_is_cleared():
    monitor = ActivityMonitor()

    def die_in_a_call(_pipe):
        with monitor.running("put()"):
            os.kill(os.getpid(), signal.SIGKILL)

    with Fork(die_in_a_call, on_kill=monitor.clear) as fork:
        assert fork.receive() is None
        assert monitor.current().call == "put()"
    assert monitor.current() == Activity()


def test_the_calls_of_a_detached_fork_are_invisible():
    monitor = ActivityMonitor()

    def make_call(pipe):
        monitor.detach()
        with monitor.running("put()"):
            pipe.send("running")
            pipe.recv()

    with Fork(make_call) as fork:
        assert fork.receive() == "running"
        assert monitor.current() == Activity()


@pytest.mark.slow
def test_a_rival_that_hangs_is_found(tmp_path):
    result = check_counter(tmp_path, HANGS_IF_ANOTHER_CALL_IS_RUNNING)
    assert result.status is Status.FAILED
    assert result.message == "add() does not return within 2 s if another call runs concurrently"


@pytest.mark.slow
def test_a_call_that_hangs_in_a_crowd_is_found_although_the_others_return(tmp_path):
    result = check_counter(tmp_path, HANGS_IN_THE_THIRD_FORK, technique="crowd")
    assert result.message == "add() does not return within 2 s"

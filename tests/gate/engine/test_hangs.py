"""A time limit stops only a check that hangs."""

import signal
import threading

import pytest

from fencepost.gate.engine.hangs import HANG_SIGNAL, hang_signal_delayed
from fencepost.gate.runner import Check, Status
from tests.gate.engine.counter import counter_source
from tests.gate.techniques.support import assert_passed, check_source

LIMIT_S = 2
MODEL_THAT_HANGS = """
Counter.view = lambda self, state: threading.Event().wait()
def observe(path): return 0
"""


@pytest.mark.slow
def test_a_slow_check_covers_as_much_as_a_fast_one(tmp_path):
    check = Check("interleave", "add", seed=1, limit_s=LIMIT_S)
    fast = check_source(tmp_path, counter_source(), check)
    slow = check_source(tmp_path, counter_source("import select; select.select([], [], [], 0.2)"), check)
    assert_passed(slow)
    assert slow.seconds > LIMIT_S
    assert (slow.stats, slow.explored) == (fast.stats, fast.explored)


@pytest.mark.slow
def test_a_check_that_hangs_outside_of_any_call_is_an_error(tmp_path):
    result = check_source(tmp_path, counter_source() + MODEL_THAT_HANGS, Check("kill", "add", limit_s=LIMIT_S))
    assert (result.status, result.message) == (Status.ERROR, "the check timed out after 2 s without progress")
    assert any(".py" in line and line.endswith("in <lambda>") for line in result.reproducer)


def test_a_signal_that_another_thread_receives_is_delayed_too():
    """Otherwise a hang leaves half a message in the baseline's pipe, and the next check takes it for an exit."""
    events = []
    may_signal = threading.Event()
    thread = threading.Thread(target=lambda: may_signal.wait() and signal.raise_signal(HANG_SIGNAL))
    thread.start()
    previous = signal.signal(HANG_SIGNAL, lambda *_: events.append("handled"))
    try:
        with hang_signal_delayed():
            may_signal.set()
            thread.join()
            events.append("exchanged")
    finally:
        signal.signal(HANG_SIGNAL, previous)
    assert events == ["exchanged", "handled"]

"""The deadline interrupts a check, but never turns a hang into a timeout, or a timeout into a finding."""

import signal
import threading

import pytest

from fencepost.base.errors import DeadlineExceeded
from fencepost.gate.engine import deadline as deadline_module
from fencepost.gate.engine.activity import ActivityMonitor
from fencepost.gate.engine.deadline import GRACE_SIGNALS, HANG_SIGNAL, Deadline, check_signals_delayed
from fencepost.gate.violations.problems import ProcessExited
from fencepost.gate.violations.violation import Violation
from tests.gate.engine.counter import check_counter

SWALLOWS_THE_DEADLINE = """
if not _is_in_a_fork():
    try:
        for _ in range(9):
            signal.raise_signal(signal.SIGALRM)
    except BaseException:
        return -1
"""


@pytest.fixture
def activity():
    return ActivityMonitor()


@pytest.fixture
def overdue(activity):
    """A deadline whose grace period is over."""
    deadline = Deadline(activity)
    for _ in range(GRACE_SIGNALS):
        deadline.handle_signal()
    return deadline


def test_a_technique_can_notice_the_deadline_before_it_is_interrupted(activity):
    deadline = Deadline(activity)
    assert not deadline.has_expired
    with deadline.enforced():
        for _ in range(GRACE_SIGNALS):
            deadline.handle_signal()
            assert deadline.has_expired
        assert not deadline.was_raised
        with pytest.raises(DeadlineExceeded):
            deadline.handle_signal()
    assert deadline.was_raised


def test_nothing_is_raised_once_the_deadline_is_no_longer_enforced(overdue):
    with pytest.raises(DeadlineExceeded), overdue.enforced():
        overdue.handle_signal()
    overdue.handle_signal()


def test_a_call_that_has_just_started_is_interrupted(overdue, activity):
    with pytest.raises(DeadlineExceeded), overdue.enforced(), activity.running("put()"):
        overdue.handle_signal()


def test_a_call_that_may_be_hanging_is_not_interrupted(overdue, activity, monkeypatch):
    monkeypatch.setattr(deadline_module, "SUSPECT_CALL_S", 0)
    with overdue.enforced(), activity.running("put()"):
        overdue.handle_signal()
    assert not overdue.was_raised


def test_only_a_violation_after_the_first_interruption_is_in_doubt(overdue):
    before = Violation(ProcessExited())
    assert not overdue.may_have_caused(before)
    with overdue.enforced():
        with pytest.raises(DeadlineExceeded):
            overdue.handle_signal()
        between = Violation(ProcessExited())
        with pytest.raises(DeadlineExceeded):
            overdue.handle_signal()
    assert not overdue.may_have_caused(before)
    assert overdue.may_have_caused(between)


def test_a_wrong_result_of_a_call_that_has_swallowed_the_deadline_is_no_finding(tmp_path):
    result = check_counter(tmp_path, SWALLOWS_THE_DEADLINE, technique="power_cut")
    assert result.status.found_nothing
    assert result.stats.by_key()["disks after a power cut"] == 1


def test_a_signal_that_another_thread_receives_is_delayed_too():
    """Otherwise a timeout leaves half a message in the baseline's pipe, and the next check takes it for an exit."""
    events = []
    may_signal = threading.Event()
    thread = threading.Thread(target=lambda: may_signal.wait() and signal.raise_signal(HANG_SIGNAL))
    thread.start()
    previous = signal.signal(HANG_SIGNAL, lambda *_: events.append("handled"))
    try:
        with check_signals_delayed():
            may_signal.set()
            thread.join()
            events.append("exchanged")
    finally:
        signal.signal(HANG_SIGNAL, previous)
    assert events == ["exchanged", "handled"]

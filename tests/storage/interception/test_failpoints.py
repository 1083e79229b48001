"""Failpoints reach the action that is registered for their thread."""

import threading

import pytest

from fencepost.storage.interception.failpoints import (
    MAX_REPEATS,
    Failpoint,
    FailpointKind,
    announce_for,
    at_failpoint,
    bind_listener,
    on_blocked,
    on_failpoint,
    raise_deferred,
    reach,
)


def hook(name):
    return Failpoint(FailpointKind.HOOK, name)


def test_an_action_sees_only_the_failpoints_within_its_context():
    failpoints = []
    reach("before")
    with on_failpoint(failpoints.append):
        reach("within")
        with on_failpoint(None):
            reach("muted")
    reach("after")
    assert failpoints == [hook("within")]


def test_failpoints_are_numbered_from_zero():
    failpoints = []
    with at_failpoint(1, failpoints.append):
        for name in ("first", "second", "third"):
            reach(name)
    assert failpoints == [hook("second")]


def test_an_action_does_not_trigger_itself():
    failpoints = []

    def action(failpoint):
        failpoints.append(failpoint)
        reach("nested")

    with on_failpoint(action):
        reach("outer")
    assert failpoints == [hook("outer")]


def test_a_thread_with_its_own_listener_does_not_trigger_other_actions():
    def other_client():
        bind_listener()
        reach("elsewhere")

    failpoints = []
    with on_failpoint(failpoints.append):
        thread = threading.Thread(target=other_client)
        thread.start()
        thread.join()
    assert failpoints == []


def test_a_call_that_keeps_reaching_one_failpoint_is_reported_as_blocked():
    reports = []
    with on_blocked(lambda: reports.append("blocked")):
        for _ in range(1 + MAX_REPEATS):
            reach("poll")
        assert reports == []
        reach("poll")
    assert reports == ["blocked"]


def start_relay(failpoint):
    """Announce a failpoint of the calling thread from another one, as a proxy does."""
    relay = threading.Thread(target=announce_for, args=(threading.get_ident(), failpoint, failpoint.text))
    relay.start()
    return relay


def test_an_action_that_a_proxy_runs_does_not_outlive_its_context():
    failpoints = []
    has_begun = threading.Event()
    may_end = threading.Event()

    def action(failpoint):
        failpoints.append(failpoint)
        reach("within the action")
        has_begun.set()
        may_end.wait()

    with on_failpoint(action):
        relay = start_relay(hook("a"))
        has_begun.wait()
    may_end.set()
    relay.join()
    reach("b")
    assert failpoints == [hook("a")]


def test_the_error_of_an_action_that_a_proxy_runs_is_raised_once_in_the_calling_thread():
    with on_failpoint(lambda _failpoint: 1 / 0):
        start_relay(hook("a")).join()
    with pytest.raises(ZeroDivisionError):
        raise_deferred()
    raise_deferred()

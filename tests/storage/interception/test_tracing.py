"""An access is added to the trace of the call that made it, or to none if that is not certain."""

import asyncio
import threading
from contextlib import closing
from contextvars import Context

from fencepost.base.call_sites import current_frames
from fencepost.findings.data_layers import DataLayer
from fencepost.findings.kinds import Trigger
from fencepost.findings.traces import MAX_EVENTS, CallTrace, InjectedFault, Milestone, Statement
from fencepost.storage.interception import tracing
from fencepost.storage.interception.tracing import Recording, paused, record, record_fault

SELECT = Statement("SELECT 1", DataLayer.SQLITE)


def happenings(trace):
    return [event.what for event in trace.events]


def record_in_driver_thread(access):
    thread = threading.Thread(target=Context().run, args=(record, access))
    thread.start()
    thread.join()


def test_an_access_has_the_line_of_its_caller():
    with Recording(CallTrace()) as recording:
        record(SELECT)
    (event,) = recording.trace.events
    assert event.stack[0].function == "test_an_access_has_the_line_of_its_caller"


def test_nothing_is_recorded_after_the_call():
    with Recording(CallTrace()) as recording:
        pass
    record(SELECT)
    assert recording.trace.events == []


def test_while_a_call_is_paused_only_faults_are_recorded():
    with Recording(CallTrace()) as recording, paused():
        record(SELECT)
        record_fault(Trigger.KILL, "killed")
    assert happenings(recording.trace) == [InjectedFault(Trigger.KILL, "killed")]


def test_a_driver_thread_works_for_the_only_call_that_is_not_paused():
    with Recording(CallTrace()) as first, paused(), Recording(CallTrace()) as second:
        record_in_driver_thread(SELECT)
    assert (happenings(first.trace), happenings(second.trace)) == ([], [SELECT])


def test_an_access_that_may_belong_to_two_calls_makes_both_traces_incomplete():
    with Recording(CallTrace()) as first, Recording(CallTrace()) as second:
        record_in_driver_thread(SELECT)
    assert [(trace.events, trace.is_complete) for trace in (first.trace, second.trace)] == [([], False), ([], False)]


def test_polling_is_counted_instead_of_listed():
    with Recording(CallTrace()) as recording:
        for _ in range(5):
            record(SELECT)
    assert [event.repeats for event in recording.trace.events] == [4]


def test_a_long_trace_is_truncated_but_keeps_its_milestones():
    with Recording(CallTrace()) as recording:
        for number in range(MAX_EVENTS + 1):
            record(Statement(f"SELECT {number}", DataLayer.SQLITE))
        record(Milestone.STUCK)
    assert not recording.trace.is_complete
    assert happenings(recording.trace)[-2:] == [
        Statement(f"SELECT {MAX_EVENTS - 1}", DataLayer.SQLITE),
        Milestone.STUCK,
    ]


def test_a_call_keeps_its_stack_if_it_begins_to_await_a_thread_while_that_looks_at_it(monkeypatch):
    has_looked, is_suspended = threading.Event(), threading.Event()

    def frames_just_before_the_await():
        frames = current_frames()
        has_looked.set()
        is_suspended.wait()
        return frames

    async def helper():
        thread.start()
        has_looked.wait()
        await asyncio.sleep(0)

    async def call():
        await helper()

    monkeypatch.setattr(tracing, "current_frames", frames_just_before_the_await)
    thread = threading.Thread(target=Context().run, args=(record, SELECT))
    with Recording(CallTrace()) as recording, closing(call()) as recording.coroutine:
        recording.coroutine.send(None)
        is_suspended.set()
        thread.join()
    (event,) = recording.trace.events
    assert [site.function.rpartition(".")[2] for site in event.stack] == ["helper", "call"]

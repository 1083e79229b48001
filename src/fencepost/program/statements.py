"""Faults that strike before a statement, on any storage.

The module of each storage defines ``before_statement``, and builds its tools ``killed`` and ``both_halfway`` by passing
that function to the functions here.
"""

import signal
import threading
from collections.abc import Callable
from types import FrameType
from typing import Any

from fencepost.program.forks import in_a_copy

BeforeStatement = Callable[[Callable[[], object], int, Callable[[], object]], None]
"""Runs a call, and an action before that call's statement with this number, counted from 1."""

HALFWAY_TIMEOUT_S = 3
"""A paused call resumes after this time, as the other call may be waiting for one of its locks."""


def kill_before_statement(before_statement: BeforeStatement, call: Callable[[], object], number: int) -> None:
    """Run ``call`` in a child process that is killed before the statement with this number.

    With the number 0, the child exits as soon as the call has returned, without any cleanup.
    """
    in_a_copy(lambda: before_statement(call, number, lambda: signal.raise_signal(signal.SIGKILL)))


def pause_both_calls(
    before_statement: BeforeStatement,
    call: Callable[[], object],
    number: int,
    other: Callable[[], object],
    other_number: int,
) -> None:
    """Run ``call`` up to its statement ``number``, then ``other`` up to ``other_number``, then the rest of each.

    If ``other_number`` is 0, ``other`` pauses where it sleeps. If either call has to wait for the other, both resume.
    Only saved reproducers use this; ``in_turns`` can follow any schedule.
    """
    other_paused = threading.Event()
    call_finished = threading.Event()

    def pause_other() -> None:
        other_paused.set()
        call_finished.wait(HALFWAY_TIMEOUT_S)

    def pause_other_at_sleep(frame: FrameType, event: str, argument: Any) -> None:
        if is_sleep_event(frame, event, argument):
            pause_other()

    def start_other() -> None:
        # This applies to all new threads: a coroutine runs in yet another one, with its own event loop.
        threading.setprofile(None if other_number else pause_other_at_sleep)
        thread.start()
        other_paused.wait(HALFWAY_TIMEOUT_S)

    thread = threading.Thread(target=before_statement, args=(other, other_number, pause_other))
    original_profiler = threading.getprofile()
    try:
        before_statement(call, number, start_other)
        call_finished.set()
        thread.join()
    finally:
        threading.setprofile(original_profiler)


def is_sleep_event(frame: FrameType, event: str, argument: Any) -> bool:
    """Whether this event of a profiler comes from ``time.sleep``, or from ``asyncio.sleep`` with a delay."""
    if frame.f_code.co_name == "sleep" and frame.f_locals.get("delay"):
        return True
    return event == "c_call" and argument.__name__ == "sleep"

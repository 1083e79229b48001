"""The handles of a target, which are the objects that its ``open`` returns, and the calls that are made on them."""

import inspect
import os
import sys
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from functools import cache
from typing import Protocol

from fencepost.findings.traces import Milestone
from fencepost.gate.engine.activity import ActivityMonitor
from fencepost.gate.engine.calling import Tickets, error_result, model_result, start_call
from fencepost.gate.engine.loops import EventLoops
from fencepost.gate.target.operations import operation_error
from fencepost.gate.target.target import Target
from fencepost.model.base import RESTART, Call
from fencepost.storage.interception.tracing import record, record_error

# How a report names these calls if they hang.
OPEN_LABEL = "open()"
CLOSE_LABEL = "close()"


class Handles(Protocol):
    """One handle for each client, opened on demand. A handle is opened, used and closed in the thread of its client."""

    are_reused: bool
    """Whether the open handles were used in an earlier trial."""

    @property
    def open_clients(self) -> Sequence[int]:
        """The clients that have a handle, in the order in which they were opened."""

    def get(self, client: int) -> object:
        """Return the handle of a client, opening it if necessary. Raise whatever ``open`` raises."""

    def call(self, call: Call, client: int, tickets: Tickets) -> object:
        """Make a call and return its result as the model sees it. An error, also one from ``open``, is a result."""

    def close(self, client: int) -> object:
        """Close the handle of a client, and forget it even if closing raises.

        Return the handle, so that the caller can keep it alive while it looks for leaks. None if it is elsewhere.
        """

    def abandon(self) -> None:
        """Drop all references to the handles without closing them, as a process does when it exits."""


class LocalHandles:
    """Handles in this process. ``address`` returns the path or URL to open."""

    def __init__(
        self,
        target: Target,
        address: Callable[[], str],
        loops: EventLoops,
        activity: ActivityMonitor,
        on_opened: Callable[[], None] = lambda: None,
    ) -> None:
        self.are_reused = False
        self._target = target
        self._address = address
        self._loops = loops
        self._activity = activity
        self._on_opened = on_opened
        self._handles: dict[int, object] = {}
        self._owner_pid = os.getpid()  # differs from the current pid in a fork that has not used them yet
        self._has_opened = False

    @property
    def open_clients(self) -> Sequence[int]:
        return list(self._handles)

    def get(self, client: int) -> object:
        if self._target.options.single_client:  # all clients share one handle
            client = 0
        self._notify_of_fork()
        if client not in self._handles:
            self._open(client)
        return self._handles[client]

    def _notify_of_fork(self) -> None:
        """Pass inherited handles to the check file's ``forked``, before a fork does anything else with them."""
        if not self._target.options.forks or self._owner_pid == os.getpid():
            return
        self._owner_pid = os.getpid()
        if self._target.defines("forked"):
            for handle in self._handles.values():
                self._target.module.forked(handle)

    def _open(self, client: int) -> None:
        opener = self._target.function("open")
        record(Milestone.OPENING)
        with self._running(OPEN_LABEL), self._skipping_sleeps(is_operation=False):
            handle = opener(*opener.completed([self._address()], self._target.conventions.chosen_values(RESTART)))
            if opener.is_coroutine:
                handle = self._loops.resolve(handle)
        record(Milestone.OPENED)
        self._handles[client] = handle
        self._on_opened()

        if not self._has_opened:  # a mistake in the check file shows the first time
            self._has_opened = True
            if opener.is_coroutine and not opener.might_contain_await and _must_be_awaited(handle):
                raise operation_error(opener, "returns an awaitable; add 'await' to its return statement")

    def call(self, call: Call, client: int, tickets: Tickets) -> object:
        target = self._target
        unrelated = sys.exception()  # shrinking makes its calls while a violation is being handled
        try:
            handle = self.get(client)
            if target.traits.has_plain_calls:  # a fast path: there are no tickets, coroutines or sleeps to handle
                with self._running(_cached_text(call)):
                    return getattr(target.module, call.function)(handle, *call.arguments)
            with self._running(str(call)), self._skipping_sleeps(is_operation=True):
                returned = self._loops.resolve(start_call(target, call, handle, tickets))
        except KeyboardInterrupt, SystemExit:
            raise  # these are no results of the call: they are injected by Fencepost, or they end the process
        except BaseException as error:  # noqa: BLE001 - this includes CancelledError and the like
            record_error(error)
            return error_result(target, error, unrelated=unrelated, uses_event_loop=self._loops.in_use)
        return model_result(target, call, returned, tickets)

    def close(self, client: int) -> object:
        self._notify_of_fork()
        handle = self._handles.pop(client)
        try:
            with self._running(CLOSE_LABEL), self._skipping_sleeps(is_operation=False):
                self._loops.resolve(self._target.close(handle))
        except Exception:
            if not self.are_reused:  # otherwise, restoring the storage under the handle may have broken it
                raise
        return handle

    def abandon(self) -> None:
        self._notify_of_fork()
        self._handles.clear()

    def _running(self, call: str) -> AbstractContextManager[None]:
        return self._activity.running(call, on_reused_handle=self.are_reused)

    def _skipping_sleeps(self, *, is_operation: bool) -> AbstractContextManager[None]:
        # A sleep is usually a wait for a lock. So sleeps are skipped, except for up to the lock timeout, which is 0
        # unless the other clients are processes that keep running.
        instruments = self._target.instruments
        longest_s = (instruments.lock_timeout_ms or 0) / 1000
        return instruments.clock.skipping_sleeps(
            longest_s, is_operation=is_operation, on_endless_wait=self._activity.note_endless_wait
        )


def _must_be_awaited(handle: object) -> bool:
    """Return whether ``open`` lacks an ``await``. The clients of redis-py are awaitable, but need none."""
    return inspect.isawaitable(handle) and not type(handle).__module__.startswith("redis.")


@cache
def _cached_text(call: Call) -> str:
    """Return ``str(call)``, which would take a noticeable share of the time of a plain call."""
    return str(call)

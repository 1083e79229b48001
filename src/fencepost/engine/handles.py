"""The handles of a target, which are the objects that its ``open`` returns, and the calls that are made on them."""

import inspect
import os
import sys
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from functools import cache
from typing import Protocol

from fencepost.engine.activity import ActivityMonitor
from fencepost.engine.calling import Tickets, error_result, model_result, raise_if_mistake, start_call
from fencepost.engine.loops import EventLoops
from fencepost.errors import ConfigError, DeadlineExceeded
from fencepost.model.base import Call
from fencepost.target.operations import operation_error
from fencepost.target.target import Target


class Handles(Protocol):
    """One handle for each client, opened on demand. Each method is called in the thread of its client."""

    are_reused: bool
    """Whether the open handles have served an earlier trial."""

    @property
    def open_clients(self) -> Sequence[int]:
        """The clients that have a handle, in the order in which they were opened."""

    def get(self, client: int) -> object:
        """Return the handle of a client, opening it if necessary. Raise whatever ``open`` raises."""

    def call(self, call: Call, client: int, tickets: Tickets) -> object:
        """Make a call and return its result as the model sees it. An error, also one from ``open``, is a result."""

    def close(self, client: int) -> object:
        """Close the handle of a client, and return it if it is in this process. It is gone even if this raises."""

    def abandon(self) -> None:
        """Drop all references to the handles without closing them, as a process does when it exits."""


class LocalHandles:
    """Handles in this process. ``address`` returns the path or URL to open."""

    def __init__(
        self, target: Target, address: Callable[[], str], loops: EventLoops, activity: ActivityMonitor
    ) -> None:
        self.are_reused = False
        self._target = target
        self._address = address
        self._loops = loops
        self._activity = activity
        self._handles: dict[int, object] = {}
        self._owner_pid = os.getpid()  # the process that has used the handles last
        self._has_opened = False

    @property
    def open_clients(self) -> Sequence[int]:
        return list(self._handles)

    def get(self, client: int) -> object:
        if self._target.options.alone:
            client = 0
        if client not in self._handles:
            self._open(client)
        elif self._must_announce_fork():
            self._owner_pid = os.getpid()
            self._target.module.forked(self._handles[client])
        return self._handles[client]

    def _must_announce_fork(self) -> bool:
        """Return whether this process has inherited the handles, and has yet to call the check file's ``forked``."""
        return self._target.options.forks and self._owner_pid != os.getpid() and self._target.defines("forked")

    def _open(self, client: int) -> None:
        opener = self._target.function("open")
        with self._running("open('queue.db')"):
            handle = opener(self._address())
            if opener.is_coroutine:
                handle = self._loops.resolve(handle)
        self._handles[client] = handle
        self._owner_pid = os.getpid()

        if not self._has_opened:  # a mistake in the check file shows the first time
            self._has_opened = True
            if opener.is_coroutine and not opener.may_await and _must_be_awaited(handle):
                raise operation_error(opener, "returns something that must be awaited there")

    def call(self, call: Call, client: int, tickets: Tickets) -> object:
        target = self._target
        unrelated = sys.exception()  # shrinking makes its calls while a violation is being handled
        try:
            handle = self.get(client)
            if target.traits.has_plain_calls:
                with self._running(_cached_text(call)):
                    return getattr(target.module, call.function)(handle, *call.arguments)
            clock = target.instruments.clock
            # A sleep is usually a wait for a lock, so it really takes as long as a driver would wait for one. That is
            # no time at all, unless the other clients are processes that keep running.
            longest_sleep_s = (target.instruments.lock_timeout_ms or 0) / 1000
            with self._running(str(call)), clock.skipping_sleeps(longest_sleep_s):
                returned = self._loops.resolve(start_call(target, call, handle, tickets))
        except (KeyboardInterrupt, SystemExit, DeadlineExceeded, ConfigError):
            raise  # Fencepost has caused it, or it ends the process
        except BaseException as error:  # noqa: BLE001 - this includes CancelledError and the like
            raise_if_mistake(target, error, uses_event_loop=self._loops.in_use)
            return error_result(target, error, unrelated)
        return model_result(target, call, returned, tickets)

    def close(self, client: int) -> object:
        handle = self._handles.pop(client)
        try:
            with self._running("close(q)"):
                self._loops.resolve(self._target.close(handle))
        except Exception:
            if not self.are_reused:  # otherwise, restoring the storage under the handle may have broken it
                raise
        return handle

    def abandon(self) -> None:
        self._handles.clear()

    def _running(self, call: str) -> AbstractContextManager[None]:
        return self._activity.running(call, on_reused_handle=self.are_reused)


def _must_be_awaited(handle: object) -> bool:
    """Return whether ``open`` has forgotten an ``await``. The clients of redis-py are awaitable, but need none."""
    return inspect.isawaitable(handle) and not type(handle).__module__.startswith("redis.")


@cache
def _cached_text(call: Call) -> str:
    """Return ``str(call)``, which would take a noticeable share of the time of a plain call."""
    return str(call)

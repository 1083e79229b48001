"""Runs the actors that are coroutines on one event loop, as a server does, so that they can share a pool or a lock.

A coroutine with a synchronous driver blocks that loop while it is paused. If that happens, each actor gets a loop of
its own from then on, as if it had its own process.
"""

import asyncio
import functools
import os
import threading
import types
from collections.abc import Callable, Coroutine, Generator
from typing import Any

from fencepost.base.call_sites import CallSite, awaiting_frames
from fencepost.schedules.executions import HiddenWait
from fencepost.schedules.hosts import Sleep
from fencepost.schedules.memory_locks import PAUSE_TEXT
from fencepost.schedules.real_time import real_monotonic
from fencepost.schedules.threads import ActorThread, ThreadHost

BLOCKED_LOOP_S = 0.5
"""If a paused actor occupies the loop for this long, the actors get loops of their own. No verdict depends on it."""


class SharedLoop:
    """The event loop of the actors of one race. It must be running in another thread than the scheduler's."""

    def __init__(self, loop: asyncio.AbstractEventLoop | None = None) -> None:
        self.is_abandoned = False
        """Whether the actors have loops of their own."""
        self.has_contention = False
        """Whether an actor has waited for another one's ``asyncio.Lock``, or for a pool."""
        self.occupant: tuple[object, float] | None = None
        """The host whose coroutine is running right now, and since when."""
        self._loop = loop

    def run(self, coroutine: Coroutine[Any, Any, object]) -> object:
        """Run a coroutine on the loop, and wait for its result."""
        loop = self._loop or _default_loop(os.getpid())
        return asyncio.run_coroutine_threadsafe(coroutine, loop).result()


@functools.cache
def _default_loop(_pid: int) -> asyncio.AbstractEventLoop:
    """Return a loop that lasts as long as the process, since the user's pool may keep connections that belong to it."""
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, name="fencepost event loop", daemon=True).start()
    return loop


class SharedLoopHost(ThreadHost):
    """A ``ThreadHost`` that awaits a coroutine on the shared loop, while its own thread waits for the result."""

    def __init__(self, function: Callable[[], object], loop: SharedLoop) -> None:
        super().__init__(function)
        self._loop = loop
        self._is_on_loop = False
        self._is_held_back = False

    def hidden_sleep(self) -> Sleep | None:
        if not self._is_on_loop:
            return super().hidden_sleep()
        if occupant := self._loop.occupant:
            host, since = occupant
            if host is not self and real_monotonic() - since > BLOCKED_LOOP_S:
                self._loop.is_abandoned = True
                raise HiddenWait(self._actor.number, None)
            return None
        awaited = {frame.f_code for frame in awaiting_frames(self._actor.coroutine)}
        if asyncio.sleep.__code__ in awaited or not super().hidden_sleep():
            return None
        return Sleep.FOREVER if asyncio.Lock.acquire.__code__ in awaited else Sleep.FOR_SIGNAL

    def hold_back(self) -> None:
        if not self._is_on_loop:
            super().hold_back()
        elif not self._loop.has_contention:
            self._loop.has_contention = True
            raise HiddenWait(self._actor.number, None)
        else:
            self._is_held_back = True

    def expect_hidden_wait(self, site: CallSite | None) -> None:
        if site is not None or not (self._loop.has_contention or self._loop.is_abandoned):
            super().expect_hidden_wait(site)

    def _await(self, coroutine: Coroutine[Any, Any, object], thread: ActorThread) -> object:
        if self._loop.is_abandoned:
            return super()._await(coroutine, thread)

        async def run() -> object:
            self._actor.thread = threading.get_ident()
            return await self._controlled(coroutine)

        self._is_on_loop = True
        self._is_held_back = False
        try:
            return self._loop.run(run())
        finally:
            self._is_on_loop = False

    @types.coroutine
    def _controlled(self, coroutine: Coroutine[Any, Any, object]) -> Generator[Any, Any, object]:
        """Drive the coroutine as ``await`` does, but ask the scheduler before resuming it where that matters."""
        resume: Callable[[], object] = functools.partial(coroutine.send, None)
        paused_after = 0
        while True:
            self._loop.occupant = (self, real_monotonic())
            try:
                awaited = resume()
            except StopIteration as stop:
                return stop.value
            finally:
                self._loop.occupant = None
            try:
                resume = functools.partial(coroutine.send, (yield awaited))
            except BaseException as error:  # noqa: BLE001 - it belongs to the coroutine
                resume = functools.partial(coroutine.throw, error)

            actor = self._actor
            if self._is_held_back:
                self._is_held_back = False
                yield from asyncio.to_thread(actor.pause_after_hidden_wait).__await__()
            elif self._loop.has_contention and actor.step_count > paused_after and not actor.is_in_backend:
                # The coroutine may take a lock next, and another actor must be able to get that first.
                yield from asyncio.to_thread(self._pause).__await__()
                paused_after = actor.step_count

    def _pause(self) -> None:
        with self._actor.step(PAUSE_TEXT):
            pass

"""The event loops on which the coroutines of a target run."""

import asyncio
import inspect
import threading
from collections.abc import Callable
from typing import Any

from fencepost.gate.engine.activity import ActivityMonitor
from fencepost.gate.violations.timeline import Leak
from fencepost.storage.interception.threads import ENGINE_THREAD_PREFIX
from fencepost.storage.interception.tracing import current_recording
from fencepost.storage.time.clock import VirtualClock

LEAK_POLLS = 50  # half a second in all, for a library to finish what its ``close`` started
LEAK_POLL_S = 0.01
EXPECTED_THREADS = (ENGINE_THREAD_PREFIX, "MainThread", "asyncio_", "AnyIO")
"""The name prefixes of threads that are not leaks. The last two are the thread pools of the event loop."""


class EventLoops:
    """One event loop for each thread that has awaited something. A loop lives until the handles are closed."""

    def __init__(self, clock: VirtualClock, activity: ActivityMonitor, has_connections: Callable[[], bool]) -> None:
        self._clock = clock
        self._activity = activity
        self._has_sessions = has_connections
        self._runners: dict[int, asyncio.Runner] = {}
        self._looks_for_leaks = False
        self._leaks: set[Leak] = set()
        self._usual_leaks: set[Leak] = set()

    @property
    def in_use(self) -> bool:
        return bool(self._runners)

    @property
    def leaks(self) -> frozenset[Leak]:
        """What was still running when loops were closed, since the last ``reset_leaks``."""
        return frozenset(self._leaks)

    def reset_leaks(self, *, look_for_more: bool) -> None:
        """Forget the leaks so far, and choose whether to look for leaks when a loop is closed, which takes time."""
        self._leaks = set()
        self._looks_for_leaks = look_for_more

    def accept_leaks(self) -> None:
        """Ignore the current kinds of leak from now on, because the target has them even without a fault."""
        self._usual_leaks |= self._leaks

    def resolve(self, value: object) -> Any:
        """Return the value, after awaiting it on the loop of this thread if it is awaitable."""
        if not inspect.isawaitable(value):
            return value
        loop = self._runners.setdefault(threading.get_ident(), asyncio.Runner()).get_loop()
        task = asyncio.ensure_future(value, loop=loop)
        self._clock.skip_async_sleeps(loop, task)
        recording = current_recording()
        if recording is None:
            return loop.run_until_complete(task)
        # While it awaits a thread, only the coroutine tells where the call is.
        outer, recording.coroutine = recording.coroutine, value
        try:
            return loop.run_until_complete(task)
        finally:
            recording.coroutine = outer

    def close_for_this_thread(self) -> None:
        """Close the loop of the calling thread, if it has one."""
        thread = threading.get_ident()
        if thread not in self._runners:
            return
        if self._looks_for_leaks:
            self._leaks |= self.resolve(self._find_leaks())
        runner = self._runners.pop(thread)
        loop = runner.get_loop()
        with self._activity.running("asyncio.run(main())"):  # closing waits for the remaining tasks, which may hang
            if _needs_shutdown(loop):
                runner.close()
            else:
                loop.close()
        asyncio.set_event_loop(None)

    async def _find_leaks(self) -> set[Leak]:
        leaks: set[Leak] = set()
        for _ in range(LEAK_POLLS):
            leaks = self._still_running() - self._usual_leaks
            if not leaks:
                break
            await asyncio.sleep(LEAK_POLL_S)
        return leaks

    def _still_running(self) -> set[Leak]:
        running = set()
        if asyncio.all_tasks() != {asyncio.current_task()}:
            running.add(Leak.TASK)
        if not all(thread.name.startswith(EXPECTED_THREADS) for thread in threading.enumerate()):
            running.add(Leak.THREAD)
        if self._has_sessions():
            running.add(Leak.SESSION)
        return running


def _needs_shutdown(loop: asyncio.AbstractEventLoop) -> bool:
    """Return whether the loop needs the orderly shutdown of ``asyncio.Runner``, which takes longer than most trials."""
    # No public API tells whether a loop has callbacks, async generators or an executor. uvloop lacks these attributes.
    has_work = any(getattr(loop, name, True) for name in ("_ready", "_asyncgens", "_default_executor"))
    return has_work or bool(asyncio.all_tasks(loop))

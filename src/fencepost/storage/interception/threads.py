"""Intercepts the start of threads, so that a library's own thread counts as part of the client that started it."""

import sys
import threading
from collections.abc import Callable
from contextlib import AbstractContextManager

from fencepost.base.patching.attributes import patch_permanently, patched
from fencepost.storage.interception.base import Interceptor
from fencepost.storage.interception.failpoints import bind_listener, current_listener

ENGINE_THREAD_PREFIX = "fencepost"
"""How the names of Fencepost's own threads begin. All other threads belong to the code under test."""


class ThreadInterceptor(Interceptor):
    """Sends the failpoints of each new thread of the code under test to the listener of the thread that starts it.

    ``before_concurrency`` is called before the new thread starts if the two threads are likely to run at the same time.
    """

    def __init__(self, before_concurrency: Callable[[], None]) -> None:
        self._before_concurrency = before_concurrency

    def installed(self) -> AbstractContextManager[None]:
        """Replace ``Thread.start`` within the context."""
        real_start = threading.Thread.start

        def start(thread: threading.Thread) -> None:
            if not thread.name.startswith(ENGINE_THREAD_PREFIX):
                # A coroutine usually hands its work to a thread and waits for the result, as aiosqlite does. So a
                # thread that starts from an event loop does not count as concurrent.
                if not _is_in_event_loop():
                    self._before_concurrency()
                _inherit_listener(thread)
            real_start(thread)

        return patched(threading.Thread, "start", start)


def _is_in_event_loop() -> bool:
    events = sys.modules.get("asyncio.events")  # asyncio is slow to import, and loaded if a loop runs
    return events is not None and events._get_running_loop() is not None  # noqa: SLF001 - the public function raises


def _inherit_listener(thread: threading.Thread) -> None:
    listener = current_listener()
    real_run = thread.run

    def run() -> None:
        bind_listener(listener)
        real_run()

    patch_permanently(thread, "run", run)  # on the instance, because subclasses override `run`

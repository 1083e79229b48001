"""Knows which threads and tasks work for the actors.

``current_actor`` cannot tell: it answers in any thread, also in one that has nothing to do with the race. So the user's
functions set a context variable. Tasks inherit it by themselves, and the patches here hand it to other threads.
"""

import contextlib
import functools
import queue
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar
from typing import Any

from fencepost.base.patching.attributes import patch_permanently, patched
from fencepost.base.private import patched_on_import

works_for_actors = ContextVar("works_for_actors", default=False)


@contextlib.contextmanager
def working(*, for_actors: bool) -> Iterator[None]:
    """Say for whom the code within the context works. This is also a decorator."""
    token = works_for_actors.set(for_actors)
    try:
        yield
    finally:
        works_for_actors.reset(token)


def for_actors(function: Callable[..., Any]) -> Callable[..., Any]:
    return working(for_actors=True)(function)


@contextlib.contextmanager
def following_handoffs() -> Iterator[None]:
    """Within the context, a thread works for the actors if they start it, or give it a job."""
    start = threading.Thread.start
    put, get = queue.Queue._put, queue.Queue._get  # noqa: SLF001 - a thread that waits in `get` has yet to call this
    fed: list[queue.Queue[Any]] = []

    def start_as_helper(thread: threading.Thread) -> None:
        if works_for_actors.get():
            patch_permanently(thread, "run", for_actors(thread.run))  # on the instance, as subclasses override it
        start(thread)

    def put_job(jobs: queue.Queue[Any], job: object) -> None:
        if works_for_actors.get() and jobs not in fed:
            fed.append(jobs)
        put(jobs, job)

    def get_job(jobs: queue.Queue[Any]) -> object:
        if jobs in fed:
            works_for_actors.set(True)
        return get(jobs)

    with (
        patched(threading.Thread, "start", start_as_helper),
        patched(queue.Queue, "_put", put_job),
        patched(queue.Queue, "_get", get_job),
        # These use a `SimpleQueue`, which is written in C.
        _handing_over(ThreadPoolExecutor, "submit"),
        patched_on_import("aiosqlite.core", lambda module: _handing_over(module.Connection, "_execute")),
    ):
        yield


def _handing_over(owner: type, name: str) -> contextlib.AbstractContextManager[None]:
    """Patch a method that has another thread call its first argument."""
    method = getattr(owner, name)

    @functools.wraps(method)
    def submit(pool: object, function: Callable[..., Any], /, *arguments: Any, **options: Any) -> Any:
        return method(pool, for_actors(function) if works_for_actors.get() else function, *arguments, **options)

    return patched(owner, name, submit)

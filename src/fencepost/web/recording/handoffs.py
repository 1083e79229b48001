"""Tells for which unit a thread of the test process works, which it may still do after that unit has ended."""

import contextlib
import functools
import queue
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.pool import ThreadPool
from typing import Any
from weakref import WeakKeyDictionary

from fencepost.base.patching.attributes import patched


class Handoffs[OriginT]:
    """Follows work to a new thread, into a pool, and through a ``queue.Queue``."""

    def __init__(self, current: Callable[[], OriginT | None]) -> None:
        """Take a function that returns the unit which the calling thread runs itself, if any."""
        self._current = current
        self._origins: WeakKeyDictionary[object, OriginT | None] = WeakKeyDictionary()
        """The origin of the last work that each thread and each queue has got."""

    def origin(self) -> OriginT | None:
        """Return the unit for which the calling thread works.

        The main thread runs the test, even if it has taken a result from a queue.
        """
        thread = threading.current_thread()
        return self._current() or (None if thread is threading.main_thread() else self._origin_of(thread))

    @contextlib.contextmanager
    def followed(self) -> Iterator[None]:
        hooks = [
            (threading.Thread, "start", self._giving),
            (queue.Queue, "put", self._giving),
            (queue.Queue, "_get", self._taking),  # a thread may be waiting in `get` already
            (ThreadPoolExecutor, "submit", self._submitting),
            (ThreadPool, "apply_async", self._submitting),
            (ThreadPool, "map_async", self._submitting),
            (ThreadPool, "starmap_async", self._submitting),
        ]
        with contextlib.ExitStack() as stack:
            for owner, name, hook in hooks:
                method = getattr(owner, name)
                stack.enter_context(patched(owner, name, functools.wraps(method)(hook(method))))
            yield

    def _origin_of(self, holder: object) -> OriginT | None:
        with contextlib.suppress(TypeError):  # a subclass may be unhashable
            return self._origins.get(holder)
        return None

    def _assign(self, holder: object, origin: OriginT | None) -> None:
        with contextlib.suppress(TypeError):  # as above
            self._origins[holder] = origin

    def _giving(self, method: Callable[..., Any]) -> Callable[..., Any]:
        def give(receiver: object, /, *arguments: object, **options: object) -> Any:
            self._assign(receiver, self.origin())
            return method(receiver, *arguments, **options)

        return give

    def _taking(self, method: Callable[..., Any]) -> Callable[..., Any]:
        def take(source: object) -> Any:
            self._assign(threading.current_thread(), self._origin_of(source))
            return method(source)

        return take

    def _submitting(self, method: Callable[..., Any]) -> Callable[..., Any]:
        def submit(pool: object, /, *arguments: Any, **options: object) -> Any:
            if arguments and type(pool).__name__ != "InterpreterPoolExecutor":  # which pickles the function
                arguments = (functools.partial(self._run_job, self.origin(), arguments[0]), *arguments[1:])
            return method(pool, *arguments, **options)

        return submit

    def _run_job(
        self, origin: OriginT | None, job: Callable[..., Any], /, *arguments: object, **options: object
    ) -> Any:
        self._assign(threading.current_thread(), origin)
        return job(*arguments, **options)

"""The threads that a replay lacks, because a fork copies only the thread that makes it.

A pool of the standard library gets new ones. Any other thread can neither be resumed nor safely be started again, so
a replay gives up if it hands work to one. That shows in an *inbox*: a queue, an event or a list that the running
functions of the thread name. Frames do not survive a fork, so the inboxes are collected before it.
"""

import contextlib
import queue
import threading
from _thread import allocate_lock, start_new_thread  # tests may replace those of `threading`
from collections import deque
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from multiprocessing.context import ForkContext
from multiprocessing.pool import ThreadPool
from time import sleep  # a replay replaces `time.sleep`
from types import FrameType
from typing import Any

from fencepost.base.heap import instances_of
from fencepost.base.patching.attributes import patch_permanently
from fencepost.web.data.project import is_project_frame
from fencepost.web.replay.threads.frames import POOL_MODULES, module_of, name_of, running_threads
from fencepost.web.replay.threads.turns import TurnTakingLink

# ruff: noqa: SLF001 - a pool has no public way to replace its threads

WATCH_INTERVAL_S = 0.1
ATTRIBUTE_DEPTH = 2
"""How many attributes are followed to find an inbox. This is enough for ``self.owner.queue``."""

_MEASURES: dict[type, Callable[[Any], int]] = {
    queue.Queue: lambda inbox: inbox.unfinished_tasks,  # `qsize` takes a lock, which the lost thread may hold
    queue.SimpleQueue: queue.SimpleQueue.qsize,
    threading.Event: threading.Event.is_set,
    deque: deque.__len__,  # also the waiters of a condition, and the callbacks of an event loop
    list: list.__len__,
}


@dataclass(frozen=True)
class _Inbox:
    """A container through which a lost thread may get work, and how to measure its content."""

    thread: str
    container: object
    measure: Callable[[Any], int]


class LostThreads:
    """The threads that a replay lacks: those of the test process, and those that its checkpoint has started."""

    def __init__(self) -> None:
        self._inboxes: dict[int, _Inbox] = {}
        self._pool_threads: set[threading.Thread] = set()
        self._searched_for: set[threading.Thread] = set()
        self._pools: list[Any] = []
        self._replaced: list[object] = []
        """The old parts of the pools. If freed, they would close descriptors that have since become tripwires."""

    def note_running(self) -> None:
        """Collect the inboxes, before a fork. The main thread has none: it runs the test, or waits for the request."""
        if threading.active_count() == 1:
            return
        for thread, frames in running_threads().items():
            if thread is threading.main_thread():
                continue
            for frame in frames:
                if module_of(frame) in POOL_MODULES:
                    self._pool_threads.add(thread)
                else:
                    self._inboxes |= {id(each.container): each for each in _inboxes(name_of(thread, frames), frame)}

    def find_pools(self) -> None:
        """Find the thread pools. This reads the whole heap, so leave it to the checkpoint."""
        if self._pool_threads != self._searched_for:
            self._searched_for = set(self._pool_threads)
            self._pools = instances_of(ThreadPoolExecutor, ThreadPool)

    @contextlib.contextmanager
    def replaced(self, link: TurnTakingLink) -> Iterator[None]:
        """Run a replay with new threads for the pools, and end it if it needs any other."""
        sizes = [(inbox, inbox.measure(inbox.container)) for inbox in self._inboxes.values()]

        def check() -> None:
            for inbox, size in sizes:
                if inbox.measure(inbox.container) != size:
                    link.give_up_on_thread(inbox.thread)

        def watch() -> None:
            while True:
                sleep(WATCH_INTERVAL_S)
                check()

        for pool in self._pools:
            self._replaced.append(dict(vars(pool)))
            _renew(pool)
        if sizes:  # the replay may wait for an answer
            start_new_thread(watch, ())
        yield
        check()


class _ContextForThreads(ForkContext):
    def Lock(self) -> Any:  # noqa: N802 - inherited
        return allocate_lock()


def keep_pools_in_memory() -> None:
    """Give each new ``ThreadPool`` ordinary locks.

    A ``ThreadPool`` would create named semaphores, which the sandbox denies and which threads do not need.
    """
    pools: Any = ThreadPool
    set_up = pools._setup_queues

    def set_up_in_memory(pool: Any) -> None:
        pool._ctx = _ContextForThreads()
        set_up(pool)

    patch_permanently(pools, "_setup_queues", set_up_in_memory)


def _renew(pool: Any) -> None:
    """Give a pool new threads. The jobs that it still had are those of earlier requests, and are dropped."""
    if isinstance(pool, ThreadPoolExecutor):
        unused = vars(ThreadPoolExecutor(1))
        vars(pool).update({name: unused[name] for name in ("_threads", "_work_queue", "_idle_semaphore")})
    elif pool._state == "RUN":
        ThreadPool.__init__(pool, pool._processes, pool._initializer, pool._initargs)


def _inboxes(thread: str, frame: FrameType) -> Iterator[_Inbox]:
    for value in _named_by(frame):
        for kind, measure in _MEASURES.items():
            # `isinstance` would make a lazy object load itself. The lists of libraries are mostly registries.
            if issubclass(type(value), kind) and (kind is not list or is_project_frame(frame)):
                yield _Inbox(thread, value, measure)


def _named_by(frame: FrameType) -> list[object]:
    """Return its variables, and those of their attributes that its code names."""
    names = frame.f_code.co_names
    level = [*frame.f_locals.values(), *map(frame.f_globals.get, names)]
    found = list(level)
    for _ in range(ATTRIBUTE_DEPTH):
        level = [attributes[name] for attributes in map(_attributes, level) for name in names if name in attributes]
        found += level
    return found


def _attributes(value: object) -> dict[str, object]:
    try:
        return {**vars(type(value)), **object.__getattribute__(value, "__dict__")}
    except Exception:  # noqa: BLE001 - it has none, or is a proxy for nothing
        return {}

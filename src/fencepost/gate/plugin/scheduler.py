"""Decides in which order the checks of several files run."""

import threading
from collections import Counter
from collections.abc import Collection, Iterable
from pathlib import Path
from typing import Protocol

from fencepost.gate.results import Check


class Schedulable(Protocol):
    """What the scheduler needs of a ``CheckItem`` or a ``SearchTurn``."""

    @property
    def path(self) -> Path: ...
    @property
    def nodeid(self) -> str: ...
    @property
    def check(self) -> Check: ...
    def execute(self) -> None: ...


class CheckScheduler[ItemT: Schedulable]:
    """Hands out checks so that a failure shows up early.

    The checks that failed in the previous run come first. After that, the files take turns, so that a bug in the last
    file does not wait for the first. A file with no running check goes before the others, because running two checks
    of one file at the same time takes a second runner, which has to load the file again.

    Within a file, the checks start by priority: on a slow library, one long check takes minutes. The order cannot
    change what a check tries, since each has a process, a budget and a random generator of its own.
    """

    def __init__(self, previous_failures: Iterable[str]) -> None:
        self._previous_failures = set(previous_failures)
        self._waiting: list[ItemT] = []
        self._running: Counter[Path] = Counter()
        self._started: Counter[Path] = Counter()
        self._lock = threading.Lock()

    def add(self, items: Collection[ItemT]) -> None:
        with self._lock:
            self._waiting += items
            suspect_files = {item.path for item in self._waiting if item.nodeid in self._previous_failures}
            # This order breaks the ties of ``_rank``.
            self._waiting.sort(key=lambda item: (item.path not in suspect_files, item.check.priority))

    def execute_next(self) -> ItemT:
        """Execute one check and return it. Several threads may call this at the same time."""
        with self._lock:
            item = min(self._waiting, key=self._rank)
            self._waiting.remove(item)
            self._running[item.path] += 1
            self._started[item.path] += 1
        item.execute()
        with self._lock:
            self._running[item.path] -= 1
        return item

    def _rank(self, item: ItemT) -> tuple[bool, int, int]:
        """Return a sort key: the item with the lowest rank runs next."""
        return item.nodeid not in self._previous_failures, self._running[item.path], self._started[item.path]

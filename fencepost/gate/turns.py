"""Which check is made next, if several files are judged."""

from collections import Counter, deque
from collections.abc import Collection, Iterable
from threading import Lock
from typing import Any


class Turns:
    """First come the checks that ``failed`` last time. Then the files take turns, so that none waits for the end of
    another. A file gets a second check at the same time only if all others are busy: that needs a second runner.
    """

    def __init__(self, checks: Iterable[Any], failed: Collection[str]) -> None:
        self.failed, self.waiting = failed, dict[object, deque[Any]]()
        self.lock, self.busy, self.begun = Lock(), Counter[object](), Counter[object]()
        for check in sorted(checks, key=lambda check: check.nodeid not in failed):
            self.waiting.setdefault(check.path, deque()).append(check)

    def make_next(self) -> Any:
        """Make one check, and return it. Several threads may do this at the same time."""
        with self.lock:
            check = min(filter(None, self.waiting.values()), key=self._rank).popleft()
            self.busy[check.path] += 1
            self.begun[check.path] += 1
        check.make()
        with self.lock:
            self.busy[check.path] -= 1
        return check

    def _rank(self, checks: deque[Any]) -> tuple[bool, int, int]:
        return checks[0].nodeid not in self.failed, self.busy[checks[0].path], self.begun[checks[0].path]

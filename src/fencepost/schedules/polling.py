"""Recognizes an actor that waits in a loop of its own, such as for a lock file.

Such a loop has infinitely many schedules. After a few rounds, the scheduler therefore sets the actor aside until
another one has changed something that it looked at.

A loop over rows can look the same, as when each line of an order loads the same product. To set that actor aside would
lose every schedule in which it overtakes the other. So a repetition counts as a wait only with further evidence: the
actor sleeps, or the loop is *contested*, which means that another actor has written what it touches, as by taking a
lock. A loop that is not contested does what it would do alone, where it has to end by itself.

The evidence can mislead. That shows if a loop polls while no other actor is in progress; see ``Gap.LONG_LOOP``.
"""

from collections import Counter
from collections.abc import Collection, Hashable

from fencepost.schedules.executions import Request
from fencepost.schedules.footprints import Access, Footprint, conflict

# How many rounds of a loop are explored. The weaker the evidence that it polls, the more.
ROUNDS_WITH_SLEEP = 2
ROUNDS_WITH_SLEEP_AND_NEW_VALUES = 6
ROUNDS_IF_CONTESTED = 20
ROUNDS_WITHOUT_EVIDENCE = 500


class _Rounds:
    """Counts how often each key has occurred since the last one that was new."""

    def __init__(self) -> None:
        self._sleeps_at: dict[Hashable, int] = {}
        self._counts: Counter[Hashable] = Counter()
        self._repeated: set[Hashable] = set()  # all whose counts may exceed 1; a long request has thousands of keys

    def add(self, key: Hashable, sleeps: int) -> tuple[int, bool]:
        """Return the number of this round, from 1, and whether the actor has slept since the last one."""
        if key in self._sleeps_at:
            self._repeated.add(key)
        else:
            while self._repeated:
                self._counts[self._repeated.pop()] = 1
        has_slept = self._sleeps_at.get(key, sleeps) < sleeps
        self._sleeps_at[key] = sleeps
        self._counts[key] += 1
        return self._counts[key], has_slept

    def restart(self) -> None:
        self._counts.clear()
        self._repeated.clear()


class LoopDetector:
    """Follows the requests of one actor during one execution."""

    def __init__(self) -> None:
        self.is_retrying = False
        """Whether the latest request repeats one after a sleep, or has been repeated too often."""
        self._sleeps = 0
        self._requests = _Rounds()
        self._lines = _Rounds()  # ignores the text, which may hold the time or a random name
        self._touched: set[Access] = set()
        self._touched_in_loop: set[Access] = set()
        self._written_by_others: set[Access] = set()

    def note_work(self, accesses: Collection[Access], *, slept: bool) -> None:
        self._touched.update(accesses)
        self._touched_in_loop.update(accesses)
        self._sleeps += slept

    def note_writes_of_other(self, writes: Footprint) -> None:
        self._written_by_others.update(writes)

    def is_polling(self, request: Request) -> bool:
        """Take note of the actor's next request, and return whether it is one round too many."""
        request_round, slept_since_request = self._requests.add(request, self._sleeps)
        line_round, slept_since_line = self._lines.add(request.stack, self._sleeps)
        if request_round == 1:
            self._touched_in_loop.clear()
        is_polling = (
            (slept_since_request and request_round > ROUNDS_WITH_SLEEP)
            or (slept_since_line and line_round > ROUNDS_WITH_SLEEP_AND_NEW_VALUES)
            or (request_round > ROUNDS_IF_CONTESTED and self._is_contested())
            or request_round > ROUNDS_WITHOUT_EVIDENCE
        )
        self.is_retrying = is_polling or slept_since_line
        return is_polling

    def note_completed(self, request: Request) -> None:
        """Take note of the full text of the latest request. With new parameters, it was no repetition after all."""
        self._requests.add(request, self._sleeps)

    def notices(self, writes: Footprint) -> bool:
        """Return whether these writes of another actor may end the loop. If so, start counting again."""
        if not conflict(frozenset(self._touched), writes):
            return False
        self._requests.restart()
        self._lines.restart()
        return True

    def _is_contested(self) -> bool:
        return conflict(frozenset(self._touched_in_loop), frozenset(self._written_by_others))

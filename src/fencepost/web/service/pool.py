"""Keeps the checkpoints of the latest requests, and chooses the pairs among them that are worth a race.

The number of pairs grows with the square of the suite, and each checkpoint is a process. So the pool has a fixed size,
and the budget grows only with the number of requests. When a request must leave, its pairs get their turn if they are
among the best that the budget allows. The last ones get theirs when the tests have ended.

Two requests have a *conflict* if their footprints could make a race go wrong, as when both change one column.
The pairs are ranked breadth first: each subject of a conflict, such as a column, gets a pair before any gets a second.
Among equals, the endpoints go first that have been in the fewest pairs.

A narrowed run has only one chance to race its edits. So each pair with a partner adds to the default budget, unless
its conflict is only one of tables. The pairs are then ranked by their ``_Stake`` first, and breadth first among equals.
An old partner also leaves the pool before an affected request does, and one with an amount at stake leaves last.

Two requests to one endpoint that may rule each other out are *rivals*; see ``rivalries.py``. They take nothing from the
budget, and the rest of this note does not apply to them.

Invariants
----------
- The choice depends only on the order in which the requests are added.
- Two endpoints are paired at most once.
- Two partners have no conflict, so ``--fencepost-changed`` spends the whole budget on the affected requests.
- Each pair with a conflict is chosen, or is counted in ``left_out``.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from enum import IntEnum, auto
from functools import cached_property, partial
from typing import NamedTuple

from fencepost.web.data.channel import Channel
from fencepost.web.data.footprints import (
    Column,
    Conflict,
    ConflictKind,
    Footprint,
    conflicts_between,
    conflicts_between_payloads,
)
from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.data.results import Pair, pair_of
from fencepost.web.execution.changes import NUMBER, column_of
from fencepost.web.service.rivalries import asks_for_something_else, contested_column
from fencepost.web.triage.values import is_typed

MIN_PAIRS = 6
REQUESTS_PER_PAIR = 4
"""How many requests add one pair to the default budget of ``MIN_PAIRS``. A pair costs about as much as a request."""
PAIRS_PER_PARTNER = 2
"""How many pairs the partners add to that budget at most, on average. An edit may affect many endpoints."""
MAX_MEMBERS = 32
"""The size of the pool. It is a count, since the size of a process differs from one run to the next.

Each member is an idle fork, which takes only the pages that its test process has changed since.
"""
MAX_DISCOVERED = 12
"""The further room for discovered functions, which must not push out a request."""
MAX_REFUSED = 8
"""The further room for refused requests."""
POOL_SIZE = MAX_MEMBERS + MAX_DISCOVERED + MAX_REFUSED


class _Stake(IntEnum):
    """What a race may destroy, the most serious first."""

    AMOUNT = auto()
    """A number that a request computes, such as a balance. Deadlocks, deletions and duplicates rank with that."""
    DECISION = auto()
    """Any other value that the user has not typed, such as a status, or whatever a lock protects."""
    TYPED = auto()
    UNKNOWN = auto()
    """The requests only share some tables."""


@dataclass(eq=False)
class Member:
    """A request whose checkpoint is kept for pairs."""

    recording: RecordedUnit
    checkpoint: Channel
    """The channel to the checkpoint itself, from which each pair gets a new branch."""
    is_other_payload: bool
    """Whether it is only a variation of another request, and so adds nothing to the budget of pairs."""
    footprint: Footprint
    is_released: bool = False
    """Whether its checkpoint was closed for lack of memory. Its pairs are still chosen, but cannot be raced."""

    @cached_property
    def stakes(self) -> dict[Column, _Stake]:
        """What is lost with each value that it stores."""
        stakes: dict[Column, _Stake] = {}
        for (table, path), value in self.footprint.new_values.items():
            stake = _Stake.AMOUNT if NUMBER.fullmatch(value) else _Stake.DECISION
            if is_typed(path, value, self.recording.typed_words):
                stake = _Stake.TYPED
            column = (table, column_of(path))
            stakes[column] = min(stake, stakes.get(column, stake))
        return stakes


class _Entry(NamedTuple):
    """What is kept of a request even after it has left."""

    endpoint: str
    test: str
    footprint: Footprint
    is_partner: bool


class _Room(NamedTuple):
    """A part of the pool. Its members push out only each other."""

    name: str
    size: int


Choice = tuple[Member, Member]


class Pool:
    """A sliding window over the requests, from which pairs are chosen."""

    def __init__(self, limit: int | None, is_in_focus: Callable[[Sequence[RecordedUnit]], bool] | None = None) -> None:
        """Create an empty pool. ``limit`` replaces the default budget.

        With ``is_in_focus``, only those pairs are chosen. Each member is then needed, so all share one room.
        """
        self._limit = limit
        self._may_pair = is_in_focus or (lambda _: True)
        self._room_for = (lambda _: _Room("all", POOL_SIZE)) if is_in_focus else _room_for
        self._members: dict[Member, _Entry] = {}
        self._entries: list[_Entry] = []
        """All requests so far."""
        self._requests = 0
        """How many requests count for the budget."""
        self._conflicts: dict[Choice, list[Conflict]] = {}
        """The conflicts between the members."""
        self._seen: set[Pair] = set()
        """The pairs of any two requests so far that have a conflict."""
        self._with_partners: set[Pair] = set()
        """Those of them that have a partner, and more than a conflict of tables."""
        self._taken: set[Pair] = set()
        self._turns: Counter[Conflict] = Counter()
        """How many pairs were chosen for each conflict. The total is what has been spent of the budget."""

    @property
    def left_out(self) -> set[Pair]:
        return self._seen - self._taken

    @property
    def _budget(self) -> int:
        if self._limit is not None:
            return self._limit
        partners = {entry.endpoint for entry in self._entries if entry.is_partner}
        for_partners = min(len(self._with_partners), PAIRS_PER_PARTNER * len(partners))
        return MIN_PAIRS + self._requests // REQUESTS_PER_PAIR + for_partners

    @property
    def idle_forks(self) -> int:
        return sum(not member.is_released for member in self._members)

    @property
    def wanted_forks(self) -> int:
        return len(self._members)

    def release_one(self) -> None:
        """Close the oldest checkpoint among those that the fewest of the best pairs need."""
        uses = Counter(member for choice, _ in self._best() for member in choice)
        member = min((each for each in self._members if not each.is_released), key=lambda each: uses[each])
        member.is_released = True
        member.checkpoint.close()

    def exclude(self, pair: Pair) -> None:
        """Never choose this pair. It is of one test, and is raced whatever the budget is."""
        self._taken.add(pair)

    def rivals_of(self, member: Member) -> Iterator[tuple[Choice, Column]]:
        """Yield a newcomer with each of its rivals, an accepted request first, and the column for which they vie."""
        for other in self._members:
            pair = (other, member) if member.recording.is_refused else (member, other)
            if column := _contested_by(*pair):
                yield pair, column

    def add(self, member: Member) -> Iterator[Choice]:
        """Add a request. If that pushes another one out, first yield those of the best pairs that need the latter.

        The caller must branch the checkpoints of a pair before it asks for the next one.
        """
        entry = _Entry(member.recording.endpoint, member.recording.test, member.footprint, member.recording.is_partner)
        for earlier in self._entries:
            if found := _conflicts(entry, earlier):
                pair = pair_of(entry.endpoint, earlier.endpoint)
                self._seen.add(pair)
                is_specific = found[0].kind is not ConflictKind.SKEW or entry.footprint.shares_lock(earlier.footprint)
                if is_specific and (entry.is_partner or earlier.is_partner):
                    self._with_partners.add(pair)
        for other, earlier in self._members.items():
            if self._may_pair([member.recording, other.recording]) and (found := _conflicts(entry, earlier)):
                self._conflicts[member, other] = found
        self._entries.append(entry)
        self._members[member] = entry
        if not member.is_other_payload:
            self._requests += 1
        alike = [each for each in self._members if self._room_for(each) == self._room_for(member)]
        if len(alike) > self._room_for(member).size:
            leaving = _least_needed(alike)
            yield from self._take([(choice, conflict) for choice, conflict in self._best() if leaving in choice])
            self._remove(leaving)
        assert len(self._members) <= POOL_SIZE

    def drain(self) -> Iterator[Choice]:
        """Like ``add``, for when no more requests will come."""
        yield from self._take(self._best())
        for member in list(self._members):
            self._remove(member)

    def _best(self) -> list[tuple[Choice, Conflict]]:
        """Return as many pairs as are left of the budget, each with the conflict for which it is chosen."""
        budget = self._budget
        turns = self._turns.copy()
        taken = set(self._taken)
        best = []
        options = [(choice, conflict) for choice, found in self._conflicts.items() for conflict in found]
        stakes = {option: _stake_of(*option) if self._with_partners else _Stake.UNKNOWN for option in options}
        while turns.total() < budget:
            options = [(choice, conflict) for choice, conflict in options if _pair(choice) not in taken]
            if not options:
                break
            appearances = Counter(endpoint for pair in taken for endpoint in pair)
            highest = min(stakes[option] for option in options)
            urgent = [option for option in options if stakes[option] is highest]
            choice, conflict = min(urgent, key=partial(_rank, turns, appearances))
            best.append((choice, conflict))
            turns[conflict] += 1
            taken.add(_pair(choice))
        return best

    def _take(self, chosen: list[tuple[Choice, Conflict]]) -> Iterator[Choice]:
        for choice, conflict in chosen:
            assert _pair(choice) not in self._taken, "two endpoints are paired at most once"
            self._turns[conflict] += 1
            self._taken.add(_pair(choice))
            yield choice

    def _remove(self, member: Member) -> None:
        del self._members[member]
        self._conflicts = {choice: found for choice, found in self._conflicts.items() if member not in choice}
        member.checkpoint.close()


def _contested_by(accepted: Member, other: Member) -> Column | None:
    if not asks_for_something_else(accepted.recording, other.recording):
        return None
    return contested_column(accepted.footprint, other.recording, other.footprint)


def _room_for(member: Member) -> _Room:
    if member.recording.is_refused:
        return _Room("refused", MAX_REFUSED)
    return _Room("discovered", MAX_DISCOVERED) if member.recording.is_discovered else _Room("requests", MAX_MEMBERS)


def _least_needed(members: list[Member]) -> Member:
    """Return the member that is to leave a full room: the oldest, unless its older half has a partner."""
    partners = [each for each in members[: len(members) // 2] if each.recording.is_partner]
    return max(partners, key=lambda each: min(each.stakes.values(), default=_Stake.DECISION), default=members[0])


def _stake_of(choice: Choice, conflict: Conflict) -> _Stake:
    one, other = choice
    if conflict.kind is ConflictKind.SKEW:
        return _Stake.DECISION if one.footprint.shares_lock(other.footprint) else _Stake.UNKNOWN
    if conflict.kind not in (ConflictKind.SAME_COLUMN, ConflictKind.WHOLE_ROW):
        return _Stake.AMOUNT
    stakes = [_Stake.TYPED]
    for loser, winner in (choice, choice[::-1]):
        overwritten = winner.stakes.keys() | winner.footprint.written_back.keys()
        stakes += [stake for column, stake in loser.stakes.items() if column in overwritten]
    return min(stakes)


def _rank(
    turns: Counter[Conflict], appearances: Counter[str], option: tuple[Choice, Conflict]
) -> tuple[int, bool, int, int, Pair]:
    """Return the sort key of a pair for one of its conflicts. The lowest is chosen next."""
    choice, conflict = option
    pair = _pair(choice)
    is_discovered = any(member.recording.is_discovered for member in choice)
    return turns[conflict], is_discovered, conflict.kind, sum(appearances[endpoint] for endpoint in pair), pair


def _pair(choice: Choice) -> Pair:
    return pair_of(*(member.recording.endpoint for member in choice))


def _conflicts(one: _Entry, other: _Entry) -> list[Conflict]:
    """Return the reasons to race two requests.

    The order in which they lock the rows of one table counts only within a test, since other tests have other rows.
    """
    if one.is_partner and other.is_partner:
        return []
    if other.endpoint in one.footprint.enqueued or one.endpoint in other.footprint.enqueued:
        return []  # a task cannot start before it is enqueued
    if one.endpoint == other.endpoint and one.footprint.writes_like(other.footprint):
        found = conflicts_between_payloads(one.footprint, other.footprint)
    else:
        found = conflicts_between(one.footprint, other.footprint)
    return [conflict for conflict in found if conflict.kind is not ConflictKind.ROW_ORDER or one.test == other.test]

"""Chooses the tests that the second pass of a narrowed run records, from the statements of the first pass.

The choice has each test with an affected unit that writes, or is refused where others write. Further tests bring what
a full run would combine with those units:

peers
    The other requests to their endpoints. One may stand in for an affected request, or be its rival.
callers
    The units that make the writes of an affected function, and may hold its lock.
partners
    Each other endpoint whose columns or locks *clash* with theirs. Which of those are raced first is left to the pool,
    since only a replay shows what a request computes. If there are too few, some that only share their tables are
    added, and then the nearest in the order of the tests, since a replay may take a branch that no test does.
readers
    A few endpoints that use each table which they write.

Invariants
----------
- No affected unit that writes is left out. Statements only guess at a conflict, so they choose nothing but company.
- Each endpoint with a clash is recorded, unless the user wants no pairs.
- Each endpoint with a conflict of tables is recorded, or its pair is listed as left out.
"""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from itertools import combinations
from typing import NamedTuple, Self

from fencepost.storage.sql.summary import Verb
from fencepost.web.data.footprints import Column
from fencepost.web.data.results import Pair, pair_of
from fencepost.web.data.traced import TracedUnit
from fencepost.web.data.writes import ANY_COLUMN, Assignment, Use
from fencepost.web.service.deduplication import MAX_ATTEMPTS
from fencepost.web.service.pool import MIN_PAIRS
from fencepost.web.service.reviews import READERS_PER_NOTE

MIN_PARTNERS = 3
"""How many partners an affected endpoint gets at least. Each costs its test and a replay, even if no race follows."""


def tests_to_record(units: Sequence[TracedUnit], max_pairs: int | None) -> set[str]:
    """Return the node ids. There are none if no affected unit writes, which is what saves the most."""
    writers = [unit for unit in units if unit.writes]
    writing = {unit.endpoint for unit in writers}
    attempts = [unit for unit in units if unit.writes or (unit.is_refused and unit.endpoint in writing)]
    affected = [unit for unit in attempts if unit.is_affected]
    if not affected:
        return set()
    endpoints = {unit.endpoint for unit in affected}
    paths = {unit.path for unit in affected}
    peers = [unit for unit in attempts if unit.endpoint in endpoints or unit.path in paths]

    of_functions = {use for unit in affected if unit.is_discovered for use in unit.writes}
    callers = [unit for unit in writers if any(use.is_part_of(own) for use in of_functions for own in unit.writes)]

    budget = MIN_PAIRS if max_pairs is None else max_pairs
    count = max(MIN_PARTNERS, budget // len(endpoints))
    partners = [unit for ranking in _partners(units).values() for unit in ranking.best(count)] if budget else []

    chosen = [*affected, *_firsts(peers, MAX_ATTEMPTS), *_firsts(callers, 1), *partners, *_readers(units, affected)]
    return {unit.test for unit in chosen}


def unrecorded_tests(units: Sequence[TracedUnit]) -> set[str]:
    return {unit.test for unit in units if not unit.is_recorded}


def missing_paths(wanted: Sequence[TracedUnit], units: Sequence[TracedUnit]) -> list[TracedUnit]:
    """Return the wanted units of the first pass whose paths no recorded and affected unit has taken."""
    paths = {unit.path for unit in units if unit.is_recorded and unit.is_affected}
    return [unit for unit in wanted if unit.path not in paths]


def unrepeated(wanted: Sequence[TracedUnit], units: Sequence[TracedUnit]) -> list[TracedUnit]:
    """Return the wanted units that nothing stands in for, once all tests have run again.

    A test that has passed again, and has made the same writes, may take another path by chance, as in any two runs.
    """
    tests = unrecorded_tests(units)
    writes = {use for unit in units if unit.is_recorded for use in unit.writes}
    return [unit for unit in missing_paths(wanted, units) if unit.test in tests or not unit.writes <= writes]


def pairs_left_out(units: Sequence[TracedUnit]) -> set[Pair]:
    """Return the pairs of an affected endpoint and a possible partner of which no test was recorded."""
    recorded = {unit.endpoint for unit in units if unit.is_recorded and unit.may_be_partner}
    pairs = set()
    for name, ranking in _partners(units).items():
        others = {unit.endpoint for unit in (*ranking.clashing, *ranking.conflicting)}
        pairs |= {pair_of(name, other) for other in others - recorded}
    return pairs


def _firsts(units: Iterable[TracedUnit], count: int) -> list[TracedUnit]:
    """Return the first units with each path, as the service would take them."""
    groups = _grouped(units, lambda unit: (unit.path, unit.is_refused))
    return [unit for group in groups for unit in group[:count]]


class _Ranking(NamedTuple):
    """The possible partners of an endpoint, the most promising first. Each endpoint is in one of the lists."""

    clashing: list[TracedUnit]
    """An endpoint has several units here if they clash in different ways, as when each sets another column."""
    conflicting: list[TracedUnit]
    """Those with only a conflict of tables."""
    others: list[TracedUnit]

    def best(self, count: int) -> list[TracedUnit]:
        """Return all that clash, and fill up to ``count`` endpoints with those that may conflict."""
        found = len({unit.endpoint for unit in self.clashing})
        conflicting = self.conflicting[: max(count - found, 0)]
        others = self.others[: max(MIN_PARTNERS - found - len(conflicting), 0)]
        return [*self.clashing, *conflicting, *others]


class _Claims(NamedTuple):
    """The columns and the locks of a unit."""

    unit: TracedUnit
    columns: set[Column]
    """Those that it sets. A deletion has ``ANY_COLUMN``."""
    locked: set[str]
    """The tables in which it asks for a lock."""
    lock_orders: set[tuple[str, str]]

    @classmethod
    def of(cls, unit: TracedUnit, routine: set[Assignment | Use]) -> Self:
        """Return the claims of a unit, without the statements of ``routine``."""
        locks = [each for each in unit.locks if each.table and each not in routine]
        columns = {(each.table, each.column) for each in unit.assignments - routine}
        columns |= {(each.table.lower(), ANY_COLUMN) for each in locks if each.verb is Verb.DELETE}
        locked = {each.table.lower() for each in locks if each.verb is Verb.SELECT}
        in_order = dict.fromkeys(each.table.lower() for each in locks)
        return cls(unit, columns, locked, set(combinations(in_order, 2)))


def _partners(units: Sequence[TracedUnit]) -> dict[str, _Ranking]:
    """Return the possible partners of each affected endpoint."""
    # A middleware that sets `last_seen` even for a GET would make all endpoints clash.
    routine: set[Assignment | Use] = set()
    for unit in units:
        if unit.is_meant_to_read:
            routine.update(unit.assignments, unit.writes)
    affected = _firsts((unit for unit in units if unit.may_be_partner and unit.is_affected), 1)
    unaffected = _firsts((unit for unit in units if unit.may_be_partner and not unit.is_affected), 1)
    claims = [_Claims.of(unit, routine) for unit in unaffected]
    positions = {unit.test: position for position, unit in enumerate(units)}
    rankings = {}
    for own in _grouped(affected, lambda unit: unit.endpoint):
        others = [each for each in claims if each.unit.endpoint != own[0].endpoint]
        others.sort(key=lambda each: abs(positions[each.unit.test] - positions[own[0].test]))
        rankings[own[0].endpoint] = _ranked([_Claims.of(unit, routine) for unit in own], others)
    return rankings


def _ranked(own: Sequence[_Claims], others: Sequence[_Claims]) -> _Ranking:
    """Rank the partners for the units of one endpoint. Equals stay in their order."""
    scored = [(max(_conflict(each.unit, other.unit) for each in own), other) for other in others]
    scored.sort(key=lambda entry: entry[0], reverse=True)
    clashing = []
    clashes: dict[str, set[Hashable]] = {}
    for _, other in scored:
        subjects = {subject for each in own for subject in (*_clashes(each, other), *_clashes(other, each))}
        if subjects - clashes.get(other.unit.endpoint, set()):
            clashes.setdefault(other.unit.endpoint, set()).update(subjects)
            clashing.append(other.unit)

    ranking = _Ranking(clashing, [], [])
    endpoints = set(clashes)
    for score, other in scored:
        if other.unit.endpoint not in endpoints:
            endpoints.add(other.unit.endpoint)
            (ranking.conflicting if any(score) else ranking.others).append(other.unit)
    return ranking


def _clashes(ours: _Claims, theirs: _Claims) -> Iterator[Hashable]:
    """Yield the columns that both set, the tables that they lock in opposite orders, and the locks that matter to both.

    A ``save()`` of a whole row clashes with any update of its table, but one with ``update_fields`` with few. A view
    that locks an account and adds a payment clashes with one that reads that account, and adds or counts payments.
    """
    for table, column in ours.columns:
        if (table, column) in theirs.columns or (table, ANY_COLUMN) in theirs.columns:
            yield "column", table, column
    for held, wanted in ours.lock_orders:
        if (wanted, held) in theirs.lock_orders:
            yield "order", held, wanted
    if ours.locked and any(_conflict(ours.unit, theirs.unit)):
        yield from (("lock", table) for table in ours.locked & theirs.unit.tables)


def _conflict(one: TracedUnit, other: TracedUnit) -> tuple[int, int, bool]:
    """Return a score that is higher if two units are more likely to conflict, and only zeros without any sign of it.

    The order is that of ``ConflictKind``: both change the rows of a table, both write it, or one reads what the other
    writes. The last needs both directions, unless the write is a deletion.
    """
    changing = (Verb.UPDATE, Verb.MERGE, Verb.DELETE)
    deletes_used_row = one.written(Verb.DELETE) & other.tables or other.written(Verb.DELETE) & one.tables
    is_skew = one.written() & other.tables and other.written() & one.tables
    return (
        len(one.written(*changing) & other.written(*changing)),
        len(one.written() & other.written()),
        bool(deletes_used_row or is_skew),
    )


def _readers(units: Sequence[TracedUnit], affected: Sequence[TracedUnit]) -> Iterator[TracedUnit]:
    """Yield the likely readers of each written table. The request with the most queries has had the most rows."""
    groups = _grouped((unit for unit in units if unit.may_be_reader), lambda unit: unit.endpoint)
    readers = [max(group, key=lambda unit: unit.queries) for group in groups]
    written = {table for unit in affected for table in unit.written()}
    readers.sort(key=lambda unit: (bool(unit.writes), -len(unit.tables & written), unit.endpoint))
    for table in written:
        yield from [unit for unit in readers if table in unit.tables][:READERS_PER_NOTE]


def _grouped(units: Iterable[TracedUnit], key: Callable[[TracedUnit], Hashable]) -> list[list[TracedUnit]]:
    groups = defaultdict(list)
    for unit in units:
        groups[key(unit)].append(unit)
    return list(groups.values())

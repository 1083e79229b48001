"""Chooses the tests that the second pass of a narrowed run records, from the statements of the first pass.

The choice has each test with an affected unit that writes, or is refused where others write. Further tests bring what
a full run would combine with those units:

peers
    The other requests to their endpoints. One may stand in for an affected request, or be its rival.
callers
    The units that make the writes of an affected function, and may hold its lock.
partners
    A few other endpoints that write their tables. If there are too few, the nearest in the order of the tests are
    added, since a replay may take a branch that no test does.
readers
    A few endpoints that use each table which they write.

Invariants
----------
- No affected unit that writes is left out. Tables only guess at a conflict, so they choose nothing but company.
- Each endpoint with such a conflict is recorded, or its pair is listed as left out.
"""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from typing import NamedTuple

from fencepost.storage.sql.summary import Verb
from fencepost.web.data.results import Pair, pair_of
from fencepost.web.data.traced import TracedUnit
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
    count = max(MIN_PARTNERS, budget // len(endpoints)) if budget else 0
    partners = []
    for conflicting, others in _partners(units).values():
        partners += conflicting[:count] + others[: max(min(count, MIN_PARTNERS) - len(conflicting), 0)]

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
    pairs = ((name, unit.endpoint) for name, ranking in _partners(units).items() for unit in ranking.conflicting)
    return {pair_of(name, other) for name, other in pairs if other not in recorded}


def _firsts(units: Iterable[TracedUnit], count: int) -> list[TracedUnit]:
    """Return the first units with each path, as the service would take them."""
    groups = _grouped(units, lambda unit: (unit.path, unit.is_refused))
    return [unit for group in groups for unit in group[:count]]


class _Ranking(NamedTuple):
    """One unit of each unaffected endpoint, the most promising partner first."""

    conflicting: list[TracedUnit]
    others: list[TracedUnit]


def _partners(units: Sequence[TracedUnit]) -> dict[str, _Ranking]:
    """Return the possible partners of each affected endpoint."""
    candidates = _firsts((unit for unit in units if unit.may_be_partner and unit.is_affected), 1)
    unaffected = _firsts((unit for unit in units if unit.may_be_partner and not unit.is_affected), 1)
    positions = {unit.test: position for position, unit in enumerate(units)}
    rankings = {}
    for own in _grouped(candidates, lambda unit: unit.endpoint):
        others = [unit for unit in unaffected if unit.endpoint != own[0].endpoint]
        others.sort(key=lambda unit: abs(positions[unit.test] - positions[own[0].test]))
        scores = {unit: max(_conflict(each, unit) for each in own) for unit in others}
        others.sort(key=scores.__getitem__, reverse=True)
        best = [first for first, *_ in _grouped(others, lambda unit: unit.endpoint)]
        conflicting = [unit for unit in best if any(scores[unit])]
        rankings[own[0].endpoint] = _Ranking(conflicting, best[len(conflicting) :])
    return rankings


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

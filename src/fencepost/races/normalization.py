"""Turns an observation into a state that can be compared with that of another execution."""

import hashlib
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import NamedTuple

from fencepost.backends.database import Seed
from fencepost.backends.sql.dialects import SQLITE
from fencepost.races.observations import Observation, TableRow
from fencepost.races.rowids import Rowids
from fencepost.races.values import Leaf, leaves_of
from fencepost.races.volatility import Mask, Namer, Place, Sample, Volatility, anonymous
from fencepost.schedules.executions import ACTOR_NAMES

LINKS_FOLLOWED = 3
"""The name of an identifier depends on the rows that are up to this many references away."""

NAMED = re.compile(r"<new:[^>]+>")
"""Finds the identifiers in a masked text."""

Cells = tuple[tuple[str, str], ...]
"""The path and the masked text of each leaf of a row or a result."""


class MaskedRow(NamedTuple):
    table: str
    cells: Cells


@dataclass(frozen=True)
class State:
    """The results of some actors, and the changes to the seed, without their volatile values."""

    results: dict[int, Cells]
    added: Counter[MaskedRow]
    removed: Counter[MaskedRow]


class Normalizer:
    """Masks volatile values, and names each identifier after the rows in which it occurs.

    So it does not matter which actor has drawn which id, but a reference to the other actor's new row still shows.
    """

    def __init__(self, seed: Seed) -> None:
        self._tables = seed.catalog.tables
        self._rowids = Rowids(seed.catalog, seed.contents) if seed.catalog.dialect is SQLITE else None
        self._volatility = Volatility(seed.generated_ids)
        self._opaque: set[Place] = set()

    @property
    def masked(self) -> list[str]:
        """The places that are not compared exactly, in words."""
        masks = self._volatility.masks | dict.fromkeys(self._opaque, Mask.WHOLE)
        return sorted(_describe(place, mask) for place, mask in masks.items())

    @property
    def ignores_values(self) -> bool:
        """Whether some place has values so arbitrary that two of them may be equal by chance."""
        return Mask.WHOLE in self._volatility.masks.values()

    def may_return_rowids(self, observation: Observation) -> bool:
        """Return whether a result may hold one of SQLite's new ids, which are compared as plain numbers there."""
        return self._rowids is not None and self._rowids.may_be_returned(observation)

    def learn(self, one: Observation, other: Observation) -> bool:
        """Learn from two executions of one serial order. Return whether they now have the same state."""
        for actor, leaves in one.results.items():
            self._opaque.update(Place(actor, leaf.path) for leaf in leaves if leaf.is_opaque)
        self._volatility.learn(self._samples(one, other), self._samples(other, one))
        if not self.reconcile(one, other):
            self._learn_row_by_row(one, other)
        return self.reconcile(one, other)

    def reconcile(self, one: Observation, other: Observation) -> bool:
        """Return whether two executions of one schedule agree, apart from tokens that are equal by chance.

        Unlike ``learn``, this masks no further place. So it cannot hide a race that shows only now and then.
        """

        def agree(*, names_identifiers: bool) -> bool:
            first = self.state(one, one.results, names_identifiers=names_identifiers)
            return first == self.state(other, one.results, names_identifiers=names_identifiers)

        if agree(names_identifiers=False) and not agree(names_identifiers=True):
            self._volatility.are_tokens_unique = False
        return agree(names_identifiers=True)

    def state(self, observation: Observation, actors: Collection[int], *, names_identifiers: bool = True) -> State:
        """Return the state with the results of just these actors."""
        if self._rowids:
            observation = self._rowids.marked(observation)
        names = self._names(observation) if names_identifiers else {}

        def name(identifier: str) -> str:
            return f"<new:{names[identifier]}>" if identifier in names else anonymous(identifier)

        added = Counter(self._masked_row(row, observation.time, name) for row in observation.added)
        removed = Counter(self._masked_row(row, observation.time, name) for row in observation.removed)
        name_in_result = _numbering(name) if names_identifiers else name
        results = {actor: self._cells(_result_samples(observation, actor), name_in_result) for actor in sorted(actors)}
        return State(results, added - removed, removed - added)

    def _learn_row_by_row(self, one: Observation, other: Observation) -> None:
        """Pair the rows in their stored order. A column can have the same random values twice, but in other rows."""
        for row, other_row in zip(one.added, other.added, strict=False):
            self._volatility.learn(self._row_samples(row, one.time), self._row_samples(other_row, other.time))

    def _samples(self, observation: Observation, other: Observation) -> Iterator[Sample]:
        """Yield the results, and the rows that are not known to be in the other observation as well."""
        for actor in observation.results:
            yield from _result_samples(observation, actor)
        for row in observation.added + other.removed:
            yield from self._row_samples(row, observation.time)

    def _row_samples(self, row: TableRow, time: float) -> Iterator[Sample]:
        for column, value in zip(self._tables[row.table].stored_columns, row.values, strict=True):
            for leaf in _stored_leaves(value):
                yield Sample(Place(row.table, column + leaf.path), leaf.text, time)

    def _masked_row(self, row: TableRow, time: float, name: Namer) -> MaskedRow:
        return MaskedRow(row.table, self._cells(self._row_samples(row, time), name))

    def _cells(self, samples: Iterable[Sample], name: Namer) -> Cells:
        return tuple((sample.place.path, self._volatility.masked(sample, name)) for sample in samples)

    def _names(self, observation: Observation) -> dict[str, str]:
        """Name the identifiers by color refinement: each round takes the names of the previous one into account."""
        names: dict[str, str] = {}
        for _ in range(LINKS_FOLLOWED):
            occurrences = defaultdict(list)
            for row in observation.added:
                masked, identifiers = self._with_identifiers(row, observation.time, names)
                for position, identifier in enumerate(identifiers):
                    occurrences[identifier].append((masked, position))
            names = {identifier: _digest(sorted(found)) for identifier, found in occurrences.items()}
            if not names:
                break
        return names

    def _with_identifiers(self, row: TableRow, time: float, names: Mapping[str, str]) -> tuple[MaskedRow, list[str]]:
        identifiers = []

        def name(identifier: str) -> str:
            identifiers.append(identifier)
            return f"<{names.get(identifier)}>"

        return self._masked_row(row, time, name), identifiers


@lru_cache(maxsize=4096)  # most values are the same in every execution
def _stored_leaves(value: str | None) -> tuple[Leaf, ...]:
    return leaves_of("NULL" if value is None else value)


def _result_samples(observation: Observation, actor: int) -> list[Sample]:
    return [Sample(Place(actor, leaf.path), leaf.text, observation.time) for leaf in observation.results[actor]]


def _numbering(name: Namer) -> Namer:
    """Tell apart the identifiers that have the same name, such as the ids of two equal rows, in order of appearance."""
    seen: defaultdict[str, list[str]] = defaultdict(list)

    def numbered(identifier: str) -> str:
        plain = name(identifier)
        if identifier not in seen[plain]:
            seen[plain].append(identifier)
        earlier = seen[plain].index(identifier)
        return f"{plain.removesuffix('>')}#{earlier + 1}>" if earlier else plain

    return numbered


def _digest(value: object) -> str:
    return hashlib.blake2b(repr(value).encode(), digest_size=4).hexdigest()


def _describe(place: Place, mask: Mask) -> str:
    if isinstance(place.owner, str):
        text = f"{place.owner}.{place.path}"
    else:
        text = f"result{place.path} of {ACTOR_NAMES[place.owner]}"
    return text if mask is Mask.WHOLE else f"{text} (in part)"

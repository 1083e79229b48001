"""Turns an observation into a state that can be compared with that of another execution."""

import hashlib
import re
import weakref
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import NamedTuple

from fencepost.races.observations import Observation, TableRow
from fencepost.races.orderings import Orderings, Part, Value
from fencepost.races.rowids import Rowids
from fencepost.races.values import Leaf, leaves_of
from fencepost.races.volatility import Mask, Namer, Place, Sample, Volatility, anonymous, times_in
from fencepost.schedules.executions import ACTOR_NAMES, Execution
from fencepost.storage.database import Seed
from fencepost.storage.sql.dialects import SQLITE

LINKS_FOLLOWED = 3
"""The name of an identifier depends on the rows that are up to this many references away."""

REMEMBERED_STATES = 16
"""Judging one outcome asks many times for its state, and for those of the serial orders."""

NAMED = re.compile(r"<new:[^>]+>")
"""Finds the identifiers in a masked text."""

Cells = tuple[tuple[str, str], ...]
"""The path and the masked text of each leaf of a row or a result."""

_Position = tuple[str, int]
"""Where in a row an identifier or a time occurs: the slot of the leaf, and how many come before it in that leaf."""


Respell = Callable[[Place, str, str], str]
"""Takes a place, a text in it, and the masked form of that text. Returns the form that is compared instead."""


class MaskedRow(NamedTuple):
    table: str
    cells: Cells


class TimeSlot(NamedTuple):
    """Where a masked time occurs, in terms that hold for all executions with the same state."""

    place: Place
    row: MaskedRow | None
    """None in a result."""
    position: _Position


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

    def __init__(self, seed: Seed, respell: Respell | None = None) -> None:
        self._respell = respell
        self._tables = seed.catalog.tables
        self._rowids = Rowids(seed.catalog, seed.contents) if seed.catalog.dialect is SQLITE else None
        self._generated_ids = seed.generated_ids
        self._volatility = Volatility(seed.generated_ids)
        self._orderings = Orderings()
        self._lessons: list[tuple[Observation, Observation]] = []
        self._opaque: set[Place] = set()
        self._states: dict[Hashable, tuple[weakref.ref[Observation], State]] = {}
        """The latest ones since anything was learned. The reference shows whether an ``id`` has been reused."""
        self.measured: set[Place] = set()
        """The columns in which a masked text must also have the length and the separators of a serial order."""

    @property
    def masked(self) -> list[str]:
        """The places that are not compared exactly, in words."""
        masks = self._volatility.masks | dict.fromkeys(self._opaque, Mask.WHOLE)
        places = [describe_place(each) + ("" if mask is Mask.WHOLE else " (in part)") for each, mask in masks.items()]
        return sorted(places + [f"{describe_place(place)} (its order)" for place in self._orderings.unordered])

    def hides_words_in(self, column: Place) -> bool:
        """Return whether more than times and UUIDs is masked in a column, or in a part of it."""
        return any(self._volatility.hides_words(place) and _is_in(place, column) for place in self._volatility.masks)

    def may_return_rowids(self, observation: Observation) -> bool:
        """Return whether a result may hold one of SQLite's new ids, which are compared as plain numbers there."""
        return self._rowids is not None and self._rowids.may_be_returned(observation)

    def learn(self, one: Observation, other: Observation) -> bool:
        """Learn from two executions of one serial order. Return whether they now have the same state."""
        for actor, leaves in one.results.items():
            self._opaque.update(Place(actor, leaf.path) for leaf in leaves if leaf.is_opaque)
        if one is other:  # its random values would pass for constants
            return True
        self._lessons.append((replace(one, execution=Execution()), replace(other, execution=Execution())))
        if self._learn_order(one, other):  # its entries are in another place now, so their masks must be learned anew
            self._volatility = Volatility(self._generated_ids)
            for lesson in self._lessons[:-1]:
                self._learn_masks(*lesson)
        self._learn_masks(one, other)
        return self.reconcile(one, other)

    def reconcile(self, one: Observation, other: Observation) -> bool:
        """Return whether two executions of one schedule agree, apart from what tokens have in common by chance.

        Unlike ``learn``, this masks no further place. So it cannot hide a race that shows only now and then.
        """

        def agree(*, names_identifiers: bool) -> bool:
            first = self.state(one, one.results, names_identifiers=names_identifiers)
            return first == self.state(other, one.results, names_identifiers=names_identifiers)

        if self.measured:
            self._volatility.learn_measures(self._all_samples(one, other), self._all_samples(other, one))
        self._states.clear()  # all learning ends here
        if agree(names_identifiers=False) and not agree(names_identifiers=True):
            self._volatility.are_tokens_unique = False
            self._states.clear()
        return agree(names_identifiers=True)

    def forget_states(self) -> None:
        """Call this when ``respell`` has changed its mind."""
        self._states.clear()

    def state(self, observation: Observation, actors: Collection[int], *, names_identifiers: bool = True) -> State:
        """Return the state with the results of just these actors. The caller must not change it."""
        key = (id(observation), frozenset(actors), names_identifiers, frozenset(self.measured))
        known = self._states.get(key)
        if known and known[0]() is observation:
            return known[1]
        if len(self._states) >= REMEMBERED_STATES:
            self._states.clear()
        state = self._new_state(observation, actors, names_identifiers=names_identifiers)
        self._states[key] = (weakref.ref(observation), state)
        return state

    def masked_times(
        self, observation: Observation, other: Observation, actors: Collection[int]
    ) -> dict[TimeSlot, list[float]]:
        """Return the times that the state has rounded, also in the rows of the seed that only ``other`` has changed."""
        if not self._volatility.masks:
            return {}
        if self._rowids:
            observation = self._rowids.marked(observation)
        values: list[tuple[MaskedRow | None, Value]] = [(None, _result(observation, actor)) for actor in actors]
        kept = Counter(other.removed) - Counter(observation.removed)
        for row in [*observation.added, *kept.elements()]:
            masked_row = self._masked_row(row, observation, anonymous)
            values += [(masked_row, value) for value in self._row_values(row)]

        times = defaultdict(list)
        for owning_row, value in values:
            for part in self._parts(value, observation, anonymous):
                if self._volatility.rounds_times(_sample(part, observation)):
                    for index, seconds in enumerate(times_in(part.text)):
                        times[TimeSlot(part.place, owning_row, (part.slot, index))].append(seconds)
        return times

    def _new_state(self, observation: Observation, actors: Collection[int], *, names_identifiers: bool) -> State:
        if self._rowids:
            observation = self._rowids.marked(observation)
        names = self._names(observation) if names_identifiers else {}

        def name(identifier: str) -> str:
            return f"<new:{names[identifier]}>" if identifier in names else anonymous(identifier)

        added = Counter(self._masked_row(row, observation, name) for row in observation.added)
        removed = Counter(self._masked_row(row, observation, name) for row in observation.removed)
        name_in_result = _numbering(name) if names_identifiers else name
        results = {}
        for actor in sorted(actors):
            parts = self._parts(_result(observation, actor), observation, name)
            results[actor] = tuple((part.path, self._masked(part, observation, name_in_result)) for part in parts)
        return State(results, added - removed, removed - added)

    def _learn_order(self, one: Observation, other: Observation) -> bool:
        """Return whether a further container has turned out to be unordered."""
        counterparts = _counterparts(other, one)

        def translated(value: Value) -> Value:
            leaves = [leaf._replace(text=counterparts.get(leaf.text, leaf.text)) for leaf in value.leaves]
            return Value(value.place, leaves)

        known = len(self._orderings.unordered)
        self._orderings.learn(self._values(one, other), self._values(other, one))
        if counterparts:  # a list of nothing but tokens shows its order only through the rows that they belong to
            self._orderings.learn(self._values(one, other), map(translated, self._values(other, one)))
        return len(self._orderings.unordered) > known

    def _learn_masks(self, one: Observation, other: Observation) -> None:
        self._volatility.learn(self._all_samples(one, other), self._all_samples(other, one))
        if self.reconcile(one, other):
            return
        # Pair the rows in their stored order. A column can have the same random values twice, but in other rows.
        for row, other_row in zip(one.added, other.added, strict=False):
            self._volatility.learn(
                self._samples(self._row_values(row), one), self._samples(self._row_values(other_row), other)
            )

    def _values(self, observation: Observation, other: Observation) -> Iterator[Value]:
        """Yield the results, and the rows that are not known to be in the other observation as well."""
        for actor in observation.results:
            yield _result(observation, actor)
        for row in observation.added + other.removed:
            yield from self._row_values(row)

    def _row_values(self, row: TableRow) -> Iterator[Value]:
        for column, value in zip(self._tables[row.table].stored_columns, row.values, strict=True):
            yield Value(Place(row.table, column), _stored_leaves(value))

    def _all_samples(self, observation: Observation, other: Observation) -> Iterator[Sample]:
        return self._samples(self._values(observation, other), observation)

    def _samples(self, values: Iterable[Value], observation: Observation) -> Iterator[Sample]:
        for value in values:
            for part in self._parts(value, observation, anonymous):
                yield _sample(part, observation)

    def _parts(self, value: Value, observation: Observation, name: Namer) -> list[Part]:
        return self._orderings.arranged(value, lambda part: self._masked(part, observation, name))

    def _masked(self, part: Part, observation: Observation, name: Namer) -> str:
        sample = _sample(part, observation)
        text = self._volatility.masked(sample, name)
        if self._respell:
            text = self._respell(part.place, part.text, text)
        if self._volatility.hides_words(part.place) and any(_is_in(part.place, column) for column in self.measured):
            return text + self._volatility.measures(sample)
        return text

    def _masked_row(self, row: TableRow, observation: Observation, name: Namer) -> MaskedRow:
        cells = [
            (value.place.path + part.path, self._masked(part, observation, name))
            for value in self._row_values(row)
            for part in self._parts(value, observation, name)
        ]
        return MaskedRow(row.table, tuple(cells))

    def _names(self, observation: Observation) -> dict[str, str]:
        """Name the identifiers by color refinement: each round takes the names of the previous one into account."""
        names: dict[str, str] = {}
        for _ in range(LINKS_FOLLOWED):
            occurrences = defaultdict(list)
            for row in observation.added:
                masked, identifiers = self._with_identifiers(row, observation, names)
                for position, identifier in identifiers:
                    occurrences[identifier].append((masked, position))
            names = {identifier: _digest(sorted(found)) for identifier, found in occurrences.items()}
            if not names:
                break
        return names

    def _with_identifiers(
        self, row: TableRow, observation: Observation, names: Mapping[str, str]
    ) -> tuple[MaskedRow, list[tuple[_Position, str]]]:
        seen: list[str] = []

        def name(identifier: str) -> str:
            seen.append(identifier)
            return f"<{names.get(identifier)}>"

        cells = []
        identifiers: list[tuple[_Position, str]] = []
        for value in self._row_values(row):
            for part in self._parts(value, observation, name):
                seen.clear()
                slot = value.place.path + part.slot
                cells.append((slot, self._masked(part, observation, name)))
                identifiers += [((slot, index), identifier) for index, identifier in enumerate(seen)]
        return MaskedRow(row.table, tuple(cells)), identifiers


@lru_cache(maxsize=4096)  # most values are the same in every execution
def _stored_leaves(value: str | None) -> tuple[Leaf, ...]:
    return leaves_of("NULL" if value is None else value)


def _result(observation: Observation, actor: int) -> Value:
    return Value(Place(actor, ""), observation.results[actor])


def _sample(part: Part, observation: Observation) -> Sample:
    return Sample(part.place, part.text, observation.time, observation.drawn_ids)


def _is_in(place: Place, column: Place) -> bool:
    is_part = place.path.startswith((f"{column.path}.", f"{column.path}["))
    return place.owner == column.owner and (is_part or place.path == column.path)


def _counterparts(source: Observation, target: Observation) -> dict[str, str]:
    """For each stored value that only the source has, return the one that the target has in its stead."""
    theirs = {value for row in target.added for value in row.values}
    return {
        value: counterpart
        for row, other_row in zip(source.added, target.added, strict=False)
        for value, counterpart in zip(row.values, other_row.values, strict=False)
        if value and counterpart and value not in theirs
    }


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


def describe_place(place: Place) -> str:
    if isinstance(place.owner, str):
        return f"{place.owner}.{place.path}"
    return f"result{place.path} of {ACTOR_NAMES[place.owner]}"

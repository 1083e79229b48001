"""Learns which lists and mappings have their entries in a random order, and compares those without it.

The path of a leaf holds its position or its key. If these differ between two executions of one schedule, as with random
keys or a list that is sorted by UUIDs, no mask could make the two agree without hiding the entries themselves. So all
entries of such a container share one place, a key becomes a value, and the entries are sorted once they are masked.

A container is unordered only if it was seen to vary. In any other, the order counts.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from fencepost.races.values import Leaf
from fencepost.races.volatility import Place

ANY_ENTRY = "[*]"

_STEP = re.compile(r"(?:[.\[][^.\[]*)?")
_GENERATED_ID = re.compile(r"7\d{8}")
_KEY = "[0]"
_VALUE = "[1]"


class Value(NamedTuple):
    """A cell, a result, or a part of either. The paths of its leaves are relative to its place."""

    place: Place
    leaves: Sequence[Leaf]


class Part(NamedTuple):
    """A leaf of a value that has been arranged."""

    place: Place
    text: str
    path: str = ""
    """The way to it from that value, after sorting."""
    slot: str = ""
    """The same, but shared by the entries that the sorting could not tell apart."""


class _Entry(NamedTuple):
    step: str
    """Such as ``.name`` or ``[0]``."""
    leaves: list[Leaf]

    @property
    def is_named(self) -> bool:
        return self.step.startswith(".")

    @property
    def key(self) -> str | None:
        """None for an item of a list."""
        if self.is_named:
            return self.step[1:]
        first = self.leaves[0]
        return first.text if first.is_key and first.path == _KEY else None

    @property
    def content(self) -> list[Leaf]:
        """Its leaves in the form that needs no step: for a mapping, those of the pair of its key and its value."""
        if not self.is_named:
            return self.leaves
        return [Leaf(_KEY, self.step[1:]), *(leaf._replace(path=_VALUE + leaf.path) for leaf in self.leaves)]


class Orderings:
    def __init__(self) -> None:
        self.unordered: set[Place] = set()

    def learn(self, one: Iterable[Value], other: Iterable[Value]) -> None:
        """Take note of the containers that vary between the values of two executions of one schedule."""
        first = _containers(one)
        second = _containers(other)
        for place in first.keys() & second.keys():
            if _keys_vary(first[place], second[place]) or _order_varies(first[place], second[place]):
                self.unordered.add(place)
            self.learn(self._children(place, *first[place]), self._children(place, *second[place]))

    def arranged(self, value: Value, masked: Callable[[Part], str]) -> list[Part]:
        """Return the leaves of a value, with the entries of each unordered container sorted by their masked texts."""
        place = value.place
        entries = _entries(value.leaves) if self.unordered else []
        if not entries:
            return [Part(_within(place, leaf.path), leaf.text, leaf.path, leaf.path) for leaf in value.leaves]
        children = [self.arranged(child, masked) for child in self._children(place, entries)]
        if place not in self.unordered:
            steps = [entry.step for entry in entries]
            return [_under(part, step, step) for step, child in zip(steps, children, strict=True) for part in child]

        def sort_key(child: list[Part]) -> list[tuple[str, str]]:
            return [(part.path, masked(part)) for part in child]

        ties = groupby(sorted(children, key=sort_key), key=sort_key)
        ranked = [(rank, child) for rank, (_, tie) in enumerate(ties) for child in tie]
        return [_under(part, f"[{index}]", f"[{rank}]") for index, (rank, child) in enumerate(ranked) for part in child]

    def _children(self, place: Place, *containers: list[_Entry]) -> Iterator[Value]:
        for entries in containers:
            for entry in entries:
                if place in self.unordered:
                    yield Value(_within(place, ANY_ENTRY), entry.content)
                else:
                    yield Value(_within(place, entry.step), entry.leaves)


def _within(place: Place, path: str) -> Place:
    return Place(place.owner, place.path + path)


def _under(part: Part, step: str, slot: str) -> Part:
    return Part(part.place, part.text, step + part.path, slot + part.slot)


def _entries(leaves: Sequence[Leaf]) -> list[_Entry]:
    """Return nothing for a value that is no container."""

    def first_step(leaf: Leaf) -> str:
        match = _STEP.match(leaf.path)
        return match[0] if match else ""

    return [
        _Entry(step, [leaf._replace(path=leaf.path.removeprefix(step)) for leaf in group])
        for step, group in groupby(leaves, key=first_step)
        if step
    ]


def _containers(values: Iterable[Value]) -> dict[Place, list[list[_Entry]]]:
    """Group them by place. A column has one for each row."""
    grouped = defaultdict(list)
    for value in values:
        if entries := _entries(value.leaves):
            grouped[value.place].append(entries)
    return grouped


def _keys_vary(one: list[list[_Entry]], other: list[list[_Entry]]) -> bool:
    """A generated id is the same in both, but would vary with the schedule."""
    first = Counter(entry.key for entries in one for entry in entries)
    second = Counter(entry.key for entries in other for entry in entries)
    if first.total() != second.total():
        return False
    return first != second or any(_GENERATED_ID.search(key) for key in first if key)


def _order_varies(one: list[list[_Entry]], other: list[list[_Entry]]) -> bool:
    """Recognize an entry by those of its leaves that both executions have. The others are volatile."""
    first = {leaf for entries in one for entry in entries for leaf in entry.content}
    second = {leaf for entries in other for entry in entries for leaf in entry.content}
    steady = first & second

    def as_lists(containers: list[list[_Entry]]) -> list[list[list[Leaf]]]:
        return [[[leaf for leaf in entry.content if leaf in steady] for entry in entries] for entries in containers]

    ours = as_lists(one)
    theirs = as_lists(other)
    return sorted(ours) != sorted(theirs) and sorted(map(sorted, ours)) == sorted(map(sorted, theirs))

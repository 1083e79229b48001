"""Comparison of an actual result with the result that a model expects."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any, Self


@dataclass(frozen=True, slots=True)
class Scalar:
    """Stands for an object that a person writes as one value, such as a UUID, a date or a member of an enum."""

    type_name: str
    text: str
    spelled_out: object = field(compare=False)
    """The object with all its internals, as a saved table may have it."""

    def __repr__(self) -> str:
        return self.text


@dataclass(frozen=True, slots=True, eq=False)
class Wildcard:
    """Matches any value of one type, where an expected result holds something unpredictable, such as a timestamp."""

    type_name: str

    def __eq__(self, other: object) -> bool:
        return type_name_of(other) == self.type_name

    def __hash__(self) -> int:
        return hash(self.type_name)

    def __repr__(self) -> str:
        return f"some {self.type_name}"


class AnyAnswer(Wildcard):
    """A result that a model tolerates, such as any exception. A report does not list it among the expected ones."""


class Anything(AnyAnswer):
    """Matches a result of any type."""

    def __eq__(self, other: object) -> bool:
        return True

    __hash__ = Wildcard.__hash__


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class AnyScalar(Wildcard):
    """The wildcard for a ``Scalar``."""

    spelled_out: object


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class AnyOrder(Wildcard):
    """Matches a list that has these items in any order, such as rows that are sorted by a random id."""

    items: tuple[object, ...]

    @classmethod
    def of(cls, items: Iterable[object]) -> Self:
        """Sort the items, so that two instances that match the same lists also print alike."""
        return cls(list.__name__, tuple(sorted(items, key=repr)))

    def __eq__(self, other: object) -> bool:
        if isinstance(other, AnyOrder):
            other = list(other.items)
        return type(other) is list and _can_be_paired(other, self.items)

    __hash__ = Wildcard.__hash__

    def __repr__(self) -> str:
        return f"{list(self.items)} in any order"


def _can_be_paired(actual: Sequence[object], expected: Sequence[object]) -> bool:
    """Return whether each actual item matches an expected one of its own. This is Kuhn's algorithm."""
    partners: dict[int, object] = {}  # the actual items, by the index of the expected one

    def pair(item: object, tried: set[int]) -> bool:
        # A wildcard may have taken an item that another expected one fits, too. Then move that item there.
        for index in sorted(range(len(expected)), key=partners.__contains__):
            if index not in tried and same_result(item, expected[index]):
                tried.add(index)
                if index not in partners or pair(partners[index], tried):
                    partners[index] = item
                    return True
        return False

    return len(actual) == len(expected) and all(pair(item, set()) for item in actual)


def type_name_of(value: object) -> str:
    return value.type_name if isinstance(value, Scalar | Wildcard) else type(value).__name__


def same_result(actual: Any, expected: Any) -> bool:
    """Return whether two results are equal and of the same type at every level, so that 1 differs from True.

    A named tuple matches a plain tuple, the order of a dict does not matter, and ``expected`` may contain wildcards.
    """
    # A NaN is not equal to itself, so even identical objects are compared with ``==``.
    if actual is expected or isinstance(expected, Wildcard):
        return bool(expected == actual)
    if type(actual) is not type(expected) and not (isinstance(actual, tuple) and isinstance(expected, tuple)):
        return False
    if isinstance(actual, dict):
        if actual.keys() != expected.keys():
            return False
        return all(same_result(value, expected[key]) for key, value in actual.items())
    if isinstance(actual, list | tuple):
        return len(actual) == len(expected) and all(map(same_result, actual, expected, strict=True))
    return bool(actual == expected)

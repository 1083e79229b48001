"""Comparison of an actual result with the result that a model expects."""

from dataclasses import dataclass, field
from typing import Any


@dataclass(frozen=True, slots=True)
class Scalar:
    """Stands for an object that a person writes as one value, such as a UUID, a date or a member of an enum."""

    type_name: str
    text: str
    spelled_out: object = field(compare=False)
    """The form that releases up to 0.9 have saved, with all the internals of the object."""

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


@dataclass(frozen=True, slots=True, eq=False, repr=False)
class AnyScalar(Wildcard):
    """The wildcard for a ``Scalar``."""

    spelled_out: object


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
        return len(actual) == len(expected) and all(map(same_result, actual, expected))
    return bool(actual == expected)

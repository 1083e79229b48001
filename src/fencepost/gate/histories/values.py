"""The values in a history, whether they were read from EDN or from JSON."""

from collections.abc import Hashable

MAX_DEPTH = 100
"""The deepest nesting that is accepted. It keeps the recursive reader well within Python's recursion limit."""


class TooDeep(ValueError):
    """A value is nested more than ``MAX_DEPTH`` levels deep."""

    def __init__(self) -> None:
        super().__init__(f"a value is nested more than {MAX_DEPTH} levels deep")


class FrozenMap(frozenset[tuple[Hashable, Hashable]]):
    """The items of a map, in a form that can be hashed."""

    def __repr__(self) -> str:
        return repr(dict(sorted(self, key=repr)))


def frozen(value: object, depth: int = 0) -> Hashable:
    """Return a hashable equivalent of a value read from EDN or JSON."""
    if depth > MAX_DEPTH:
        raise TooDeep
    if isinstance(value, list):
        return tuple(frozen(item, depth + 1) for item in value)
    if isinstance(value, dict):
        return FrozenMap((key, frozen(item, depth + 1)) for key, item in value.items())
    return value


def check_depth(value: object) -> None:
    """Raise ``TooDeep`` if the value is nested too deeply."""
    frozen(value)

"""Turns the statements of the test's user into those of the twin.

The twin sends the very same request, so no cookie or token has to be forged. Where a statement looks for the session,
the token or the id of the test's user, it is given that of the twin. The application then loads the twin by itself.

That fails if the application compares what it has loaded with what the request carries, such as a stamp in a signed
token or an id in a form. A ``Swap`` therefore exchanges the values of the two users, in parameters and in results
alike. The twin then takes itself for the test's user, and that user for someone else, so it gains no rights. But a key
outside of the database, as for a lock in a cache, is then the same for both, which is why a swap is the second choice.

A request that runs on the rows of another test is translated in the same way; see ``scenarios/pairs/alignment.py``.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any
from uuid import UUID

Translation = Mapping[str, Mapping[str, str]]
"""A map from the values of the test's user to those of the twin, by ``table.column``, as PostgreSQL prints them."""

ParameterColumns = Mapping[int | str, Sequence[str]]
"""The columns that each parameter of a statement may belong to, by its position or its name."""


class Swap(dict[str, Mapping[str, str]]):
    """A ``Translation`` that is undone in results for some of its columns. There, it permutes the values."""

    def __init__(self, translation: Translation, swapped: Translation) -> None:
        super().__init__(translation)
        self.update({column: _as_permutation(values) for column, values in swapped.items()})
        self.inverse = {column: {new: old for old, new in self[column].items()} for column in swapped}


def _as_permutation(values: Mapping[str, str]) -> dict[str, str]:
    """Lead the end of each chain back to its start. No two values may have the same translation."""
    origins = {new: old for old, new in values.items()}
    result = dict(values)
    for end in origins.keys() - values.keys():
        start = end
        while start in origins:
            start = origins[start]
        result[end] = start
    return result


class Translator:
    """Applies a ``Translation`` to the parameters of statements, and a ``Swap`` also to their results."""

    def __init__(self, translation: Translation, describe: Callable[[str], ParameterColumns]) -> None:
        self._translation = translation
        self._describe = describe
        self._inverse = translation.inverse if isinstance(translation, Swap) else {}
        self.swapped_columns: Collection[str] = self._inverse.keys()
        self._originals = {original for values in translation.values() for original in values}

    def parameters(self, sql: str, parameters: Any) -> Any:
        """Return the parameters for one execution of a statement, in the same kind of container."""
        if isinstance(parameters, Mapping):
            return self._translated(sql, dict(parameters))
        if isinstance(parameters, list | tuple):
            values = self._translated(sql, dict(enumerate(parameters))).values()
            return list(values) if isinstance(parameters, list) else tuple(values)
        return parameters

    def value(self, columns: Iterable[str], value: object) -> object:
        """Return what the twin has in place of a value of one of these columns. The type stays the same."""
        return _look_up(self._translation, columns, value)

    def row(self, row: Sequence[object], describe: Callable[[], Sequence[Sequence[str]]]) -> Sequence[object]:
        """Return a row of a result as the twin sees it. ``describe`` returns the columns behind each value."""
        if not any(map(self._may_change, row)):
            return row
        return tuple(_look_up(self._inverse, columns, value) for columns, value in zip(describe(), row, strict=False))

    def _translated(self, sql: str, parameters: dict[Any, object]) -> dict[Any, object]:
        if not any(map(self._may_change, parameters.values())):
            return parameters
        columns = self._describe(sql)
        return {key: self.value(columns.get(key, ()), value) for key, value in parameters.items()}

    def _may_change(self, value: object) -> bool:
        return any(map(self._may_change, value)) if isinstance(value, list) else _text(value) in self._originals


def _look_up(translation: Translation, columns: Iterable[str], value: object) -> object:
    if isinstance(value, list):
        return [_look_up(translation, columns, each) for each in value]
    text = _text(value)
    for column in columns:
        if text is not None and (twin := translation.get(column, {}).get(text)):
            return twin if isinstance(value, str) else _like(value, twin)
    return value


def _text(value: object) -> str | None:
    """Spell a value as PostgreSQL does, if a key can have its type."""
    if isinstance(value, bool):
        return None
    if isinstance(value, int):
        return str(int(value))  # psycopg wraps integers in classes with their own `repr`
    return str(value) if isinstance(value, str | UUID) else None


def _like(original: object, text: str) -> object:
    return UUID(text) if isinstance(original, UUID) else int(text)

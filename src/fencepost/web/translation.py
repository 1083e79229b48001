"""Turns the statements of the test's user into those of the twin.

The twin sends the very same request, so no cookie or token has to be forged. Where a statement looks for the session,
the token or the id of the test's user, it is given that of the twin. The application then loads the twin by itself.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any
from uuid import UUID

Translation = Mapping[str, Mapping[str, str]]
"""For each ``table.column``, each value of the test's user and that of the twin, as PostgreSQL prints them."""

ParameterColumns = Mapping[int | str, Sequence[str]]
"""For the position or the name of a parameter, the ``table.column`` that it may belong to."""


class Translator:
    def __init__(self, translation: Translation, describe: Callable[[str], ParameterColumns]) -> None:
        self._translation = translation
        self._describe = describe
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
        if isinstance(value, list):
            return [self.value(columns, each) for each in value]
        text = _text(value)
        for column in columns:
            if text is not None and (twin := self._translation.get(column, {}).get(text)):
                return twin if isinstance(value, str) else _like(value, twin)
        return value

    def _translated(self, sql: str, parameters: dict[Any, object]) -> dict[Any, object]:
        if not any(map(self._may_change, parameters.values())):
            return parameters
        columns = self._describe(sql)
        return {key: self.value(columns.get(key, ()), value) for key, value in parameters.items()}

    def _may_change(self, value: object) -> bool:
        return any(map(self._may_change, value)) if isinstance(value, list) else _text(value) in self._originals


def _text(value: object) -> str | None:
    """Spell a value as PostgreSQL does, if a key can have its type."""
    if isinstance(value, bool):
        return None
    if isinstance(value, int):
        return str(int(value))  # psycopg wraps integers in classes with their own `repr`
    return str(value) if isinstance(value, str | UUID) else None


def _like(original: object, text: str) -> object:
    return UUID(text) if isinstance(original, UUID) else int(text)

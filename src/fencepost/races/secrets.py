"""Finds the secrets in the rows of a database, by the names under which they are stored."""

import functools
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence

from fencepost.base.text import NO_SECRET, SECRET_NAME
from fencepost.findings.secrets import Secrets
from fencepost.races.observations import Observation
from fencepost.races.values import leaves_of
from fencepost.storage.database import Seed

MIN_SECRET_LENGTH = 4

_GENERIC_COLUMNS = ("key", "code", "value")
"""Such a column is named by its table, as in ``api_token.key``."""

Table = tuple[str, Sequence[str], Iterable[Sequence[Hashable]]]
"""The name, the columns and the rows."""


def secrets_in(tables: Iterable[Table]) -> Secrets:
    names: set[str] = set()
    stored: set[str] = set()
    for name, columns, rows in tables:
        names.update([*name.split("."), *columns])
        for row in rows:
            stored.update(_secrets_of_row(name, tuple(columns), tuple(row)))
    return Secrets(stored, names)


def secrets_of(seed: Seed, observations: Iterable[Observation]) -> Secrets:
    """Return the secrets that the database has before these executions, or after any of them."""
    rows = {name: list(rows) for name, rows in seed.contents.items()}
    for observation in observations:
        for row in observation.added:
            rows[row.table].append(row.values)
    return secrets_in((name, seed.catalog.tables[name].stored_columns, each) for name, each in rows.items())


@functools.lru_cache(maxsize=4096)  # most rows are the same for each finding
def _secrets_of_row(table: str, columns: tuple[str, ...], row: tuple[Hashable, ...]) -> tuple[str, ...]:
    return tuple(_secret_values(table, dict(zip(columns, row, strict=True))))


def _secret_values(table: str, row: Mapping[str, object]) -> Iterator[str]:
    """A secret may be within JSON, or in a row of settings beside its name."""
    texts = {column: value for column, value in row.items() if isinstance(value, str)}
    setting = next((texts[column] for column in ("key", "name") if column in texts), "")
    for column, text in texts.items():
        name = setting if column == "value" else column
        is_in_table_of_secrets = column in _GENERIC_COLUMNS and bool(SECRET_NAME.search(table))
        for leaf in leaves_of(text.rstrip(" ")):  # char(n) pads its value, and a statement has it without that
            is_count = leaf.text.isdecimal() and "token" in (name + leaf.path).lower()  # as in `tokens_left`
            is_possible = len(leaf.text) >= MIN_SECRET_LENGTH and not is_count and not NO_SECRET.fullmatch(leaf.text)
            if is_possible and (is_in_table_of_secrets or SECRET_NAME.search(name + leaf.path)):
                yield leaf.text

"""Moves the sequences of a database to where their ids can be recognized, and back."""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from fencepost.storage.database import GENERATED_IDS
from fencepost.storage.postgres.catalog import USER_SCHEMAS
from fencepost.storage.postgres.connection import Client, literal
from fencepost.storage.sql.quoting import identifier

# ruff: noqa: S608 - all names are quoted

IDS_PER_SEQUENCE = 100_000

# A sequence can be moved if it counts upward, and if the new ids fit into it and into each column that draws from it.
_SEQUENCES = f"""
SELECT nspname, relname,
       seqincrement BETWEEN 1 AND 100 AND seqmax >= {GENERATED_IDS.stop} AND NOT EXISTS (
         SELECT FROM pg_depend
         JOIN pg_attrdef a ON classid = 'pg_attrdef'::regclass AND objid = a.oid
         JOIN pg_attribute ON attrelid = adrelid AND attnum = adnum
         WHERE refclassid = 'pg_class'::regclass AND refobjid = seqrelid
           AND atttypid NOT IN ('integer'::regtype, 'bigint'::regtype)
       )
FROM pg_sequence JOIN pg_class c ON c.oid = seqrelid JOIN pg_namespace n ON n.oid = relnamespace
WHERE n.oid IN ({USER_SCHEMAS})
ORDER BY nspname, relname"""

_MOVED = (
    f"SELECT schemaname || '.' || sequencename, last_value FROM pg_sequences WHERE last_value > {GENERATED_IDS.start}"
)


class Position(NamedTuple):
    """The arguments of ``setval``, and what is needed to make them take effect."""

    last_value: int
    is_called: bool
    is_cached: bool
    """Whether each session reserves several values at once."""

    def after(self, last_value: int) -> Position:
        return self._replace(last_value=last_value, is_called=True)


def read_positions(query: Callable[[str], Iterable[Any]], sequences: Sequence[str]) -> dict[str, Position]:
    """Return the position of each sequence, by its quoted name."""
    selects = [
        f"SELECT {index}, last_value, is_called, seqcache > 1 FROM {name} s JOIN pg_sequence ON seqrelid = s.tableoid"
        for index, name in enumerate(sequences)
    ]
    rows = query(" UNION ALL ".join(selects)) if selects else []
    return {sequences[index]: Position(*position) for index, *position in rows}


def set_positions(query: Callable[[str], object], positions: Mapping[str, Position]) -> None:
    """Move the sequences with these quoted names, for all sessions."""
    if not positions:
        return
    # Unlike setval, a restart makes all sessions discard the values that they have reserved.
    statements = [f"ALTER SEQUENCE {name} RESTART" for name, position in positions.items() if position.is_cached]
    rows = ", ".join(f"({literal(name)}, {each.last_value}, {each.is_called})" for name, each in positions.items())
    statements.append(  # to_regclass gives NULL for a sequence that an actor has dropped
        "SELECT count(setval(to_regclass(name), last_value, is_called))"
        f" FROM (VALUES {rows}) AS positions (name, last_value, is_called)"
    )
    query("; ".join(statements))


class Sequences:
    """All sequences of a database. Creating this object changes nothing."""

    def __init__(self, client: Client) -> None:
        self._client = client
        sequences = client.query(_SEQUENCES)
        self._original = read_positions(client.query, [identifier(schema, name) for schema, name, _ in sequences])
        self._moved = dict(self._original)
        self._ids: dict[str, range] = {}
        """The ids that each moved sequence generates, by its quoted name."""
        self.generated_ids: dict[str, range] = {}
        """The same, by ``schema.name``."""
        movable = [
            (schema, name)
            for schema, name, is_movable in sequences
            if is_movable and self._original[identifier(schema, name)].last_value < GENERATED_IDS.start
        ]
        for (schema, name), start in zip(movable, GENERATED_IDS[::IDS_PER_SEQUENCE], strict=False):
            quoted = identifier(schema, name)
            self._moved[quoted] = self._original[quoted].after(start)
            self._ids[quoted] = self.generated_ids[f"{schema}.{name}"] = range(start, start + IDS_PER_SEQUENCE)

    def drawn_ids(self) -> frozenset[int]:
        """Return the ids that the moved sequences have passed since they were rewound."""
        drawn: set[int] = set()
        for name, last_value in self._client.query(_MOVED) if self.generated_ids else ():
            if ids := self.generated_ids.get(name):
                drawn.update(range(ids.start + 1, min(last_value + 1, ids.stop)))
        return frozenset(drawn)

    @property
    def are_all_moved(self) -> bool:
        return len(self.generated_ids) == len(self._original)

    def advance(self, drawn_ids: Collection[int]) -> None:
        """Put the moved sequences where they were when they had drawn these ids."""
        positions = {}
        for sequence, own in self._ids.items():
            if drawn := [each for each in drawn_ids if each in own]:
                positions[sequence] = self._moved[sequence].after(max(drawn))
        set_positions(self._client.query, positions)

    def rewind(self) -> None:
        """Put each sequence where an execution begins."""
        set_positions(self._client.query, self._moved)

    def put_back(self) -> None:
        """Put each sequence where it was found."""
        set_positions(self._client.query, self._original)

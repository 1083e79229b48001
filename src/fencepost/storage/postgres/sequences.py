"""Moves the sequences of a database to where their ids can be recognized, and back."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from fencepost.storage.database import GENERATED_IDS
from fencepost.storage.postgres.catalog import USER_SCHEMAS
from fencepost.storage.postgres.connection import Client, literal
from fencepost.storage.sql.quoting import identifier

# ruff: noqa: S608 - all names are quoted

IDS_PER_SEQUENCE = 100_000

# A sequence can be moved if it counts upward, and if the new ids fit into it and into each column that draws from it.
_SEQUENCES = f"""
SELECT nspname, relname, seqcache > 1,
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


class _Position(NamedTuple):
    last_value: int
    is_called: bool


@dataclass(frozen=True, slots=True)
class _Sequence:
    schema: str
    name: str
    is_cached: bool
    """Whether each session reserves several values at once."""
    is_movable: bool

    @property
    def quoted(self) -> str:
        return identifier(self.schema, self.name)


class Sequences:
    """All sequences of a database. Creating this object changes nothing."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._original = self._read_positions([_Sequence(*row) for row in client.query(_SEQUENCES)])
        self._moved = dict(self._original)
        self.generated_ids: dict[str, range] = {}
        """The ids that each moved sequence generates, by ``schema.name``."""
        movable = [
            sequence
            for sequence, position in self._original.items()
            if sequence.is_movable and position.last_value < GENERATED_IDS.start
        ]
        for sequence, start in zip(movable, GENERATED_IDS[::IDS_PER_SEQUENCE], strict=False):
            self._moved[sequence] = _Position(start, is_called=True)
            self.generated_ids[f"{sequence.schema}.{sequence.name}"] = range(start, start + IDS_PER_SEQUENCE)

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
        for sequence in self._moved:
            own = self.generated_ids.get(f"{sequence.schema}.{sequence.name}", ())
            if drawn := [each for each in drawn_ids if each in own]:
                positions[sequence] = _Position(max(drawn), is_called=True)
        self._set(positions)

    def rewind(self) -> None:
        """Put each sequence where an execution begins."""
        self._set(self._moved)

    def put_back(self) -> None:
        """Put each sequence where it was found."""
        self._set(self._original)

    def _read_positions(self, sequences: list[_Sequence]) -> dict[_Sequence, _Position]:
        selects = [
            f"SELECT {index}, last_value, is_called FROM {sequence.quoted}" for index, sequence in enumerate(sequences)
        ]
        rows = self._client.query(" UNION ALL ".join(selects)) if selects else []
        return {sequences[index]: _Position(last_value, is_called) for index, last_value, is_called in rows}

    def _set(self, positions: Mapping[_Sequence, _Position]) -> None:
        if not positions:
            return
        # Unlike setval, a restart makes all sessions discard the values that they have reserved.
        statements = [f"ALTER SEQUENCE {sequence.quoted} RESTART" for sequence in positions if sequence.is_cached]
        rows = ", ".join(
            f"({literal(sequence.quoted)}, {position.last_value}, {position.is_called})"
            for sequence, position in positions.items()
        )
        statements.append(  # to_regclass gives NULL for a sequence that an actor has dropped
            "SELECT count(setval(to_regclass(name), last_value, is_called))"
            f" FROM (VALUES {rows}) AS positions (name, last_value, is_called)"
        )
        self._client.query("; ".join(statements))

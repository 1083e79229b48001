"""What is recorded about a unit of work that a test has run. All of it can be pickled."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, NamedTuple

from fencepost.storage.sql.effects import Isolation
from fencepost.web.data.schemas import PostgresSchema, Schema
from fencepost.web.data.units import Delivery, Intent, UnitKind, Words
from fencepost.web.data.writes import Use

CLIENT_PACKAGES = ("redis", "valkey")

SESSION_TABLES = frozenset({"django_session", "usersessions_usersession", "user_sessions_session"})
"""The tables of Django's sessions. Almost any request may write them, and the last one wins by design."""

_ENDPOINT_WITH_OPERATION = re.compile(r"(\S+ /.*) \([^()]+\)")

WITH_ERRORS = " with errors"
"""What follows the status in the outline of a response whose body reports errors."""

Value = str | bytes | int | float | None


class RedisKey(NamedTuple):
    database: int
    name: bytes


InitialKeys = Mapping[RedisKey, Sequence[Sequence[object]]]
"""The keys that a request has found in Redis, each with the commands that create it on any server."""


def commands_for(client: Any, name: bytes) -> list[list[object]]:
    """Return the commands that create a key. The format of ``DUMP`` differs between servers."""
    command: list[object]
    match client.type(name):
        case b"string":
            command = ["SET", name, client.get(name)]
        case b"hash":
            command = ["HSET", name, *(word for pair in client.hgetall(name).items() for word in pair)]
        case b"list":
            command = ["RPUSH", name, *client.lrange(name, 0, -1)]
        case b"set":
            command = ["SADD", name, *sorted(client.smembers(name))]
        case b"zset":
            members = client.zrange(name, 0, -1, withscores=True)
            command = ["ZADD", name, *(word for member, score in members for word in (score, member))]
        case _:  # a replay that needs it responds differently than in its test, and is not examined
            return []
    remaining_ms = client.pttl(name)
    return [command, ["PEXPIRE", name, remaining_ms]] if remaining_ms > 0 else [command]


def without_operation(endpoint: str) -> str:
    """Return ``POST /graphql`` for ``POST /graphql (pay)``. A legacy entry may name the endpoint so."""
    match = _ENDPOINT_WITH_OPERATION.fullmatch(endpoint)
    return match[1] if match else endpoint


class OrmName(StrEnum):
    DJANGO = "Django"
    SQLALCHEMY = "SQLAlchemy"


class Clock(NamedTuple):
    """What the clock of a test read when a unit began, in seconds."""

    time: float = 0.0
    utc_offset: float = 0.0
    """What a naive local time adds to that."""


class TableRows(NamedTuple):
    columns: tuple[str, ...]
    rows: Sequence[tuple[Value, ...]]


@dataclass(frozen=True)
class Snapshot:
    """The test's database as a request has found it, including what the test has not committed."""

    tables: Mapping[str, TableRows]
    schema: Schema = field(default_factory=PostgresSchema)
    isolation: Isolation = Isolation.READ_COMMITTED
    """The level of a transaction that does not ask for another."""


@dataclass(frozen=True, kw_only=True)
class RecordedUnit:
    """A ``Unit`` that a test has run, and that has written to the database, is a reader, or was refused."""

    kind: UnitKind = UnitKind.REQUEST
    endpoint: str
    test: str
    """The node id of the test."""
    ordinal: int = 1
    """Its number among the requests of that test to the same endpoint."""
    ordinal_at_route: int = 1
    """Its number among the requests of that test to the same route, whatever their operations are."""
    intent: Intent = Intent.WRITE
    typed_words: Words = field(default=frozenset(), repr=False)
    url_path: str = field(default="", repr=False)
    delivery: Delivery = field(default_factory=Delivery)
    code: str
    """The code of its outcome in the test, such as an HTTP status."""
    orm: OrmName
    snapshot: Snapshot
    written_tables: frozenset[str] = frozenset()
    """The tables of the snapshot that its statements write, apart from sessions."""
    used_tables: frozenset[str] = frozenset()
    """The tables that its statements read or write, in lower case."""
    redis_keys: InitialKeys = field(default_factory=dict)
    """The keys that it has used on a real server. A checkpoint has those of fakeredis in its own memory."""
    invariants: tuple[str, ...] = ()
    """The names of the invariants that apply to its test."""
    writes: frozenset[Use] = frozenset()
    clock: Clock = field(default_factory=Clock)
    session: int = 0
    """The session of its checkpoint's processes. It tells that checkpoint from all others that are alive."""
    is_refused: bool = False
    """Whether its test saw it refused. It is kept only as the rival of an accepted request, on the rows of that."""
    is_discovered: bool = False
    is_arrangement: bool = False
    """Whether it is a discovered function that seems only to prepare the rows of its test."""
    is_model_override: bool = False
    """Whether it is a discovered ``save`` or ``delete`` of a model."""
    is_partner: bool = False
    """Whether ``--fencepost-changed`` leaves it out, except from pairs with the units that an edit affects."""

    def used_among(self, tables: Iterable[str]) -> set[str]:
        return {table for table in tables if table.lower() in self.used_tables}

"""What is recorded about a request of a test, and what a replay of it returns. All of it can be pickled."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import NamedTuple, Self
from urllib.parse import urlsplit

from fencepost.program.call_sites import CallStack
from fencepost.storage.sql.effects import Isolation
from fencepost.web.redis_keys import InitialKeys
from fencepost.web.schemas.base import PostgresSchema, Schema

SESSION_TABLES = frozenset({"django_session", "usersessions_usersession", "user_sessions_session"})
"""Almost any request may write these, and the last one to do so wins by design."""

_VARIABLE_SEGMENT = re.compile(r"[^/]*\d[^/]*|[^/]{20,}")
_ENDPOINT_WITH_OPERATION = re.compile(r"(\S+ /.*) \([^()]+\)")

WITH_ERRORS = " with errors"
"""Follows the status in the outline of a response whose body reports errors."""

Value = str | bytes | int | float | None


def without_operation(endpoint: str) -> str:
    """Return ``POST /graphql`` for ``POST /graphql (pay)``. That is how release 0.6 names the endpoint."""
    match = _ENDPOINT_WITH_OPERATION.fullmatch(endpoint)
    return match[1] if match else endpoint


class OrmName(StrEnum):
    DJANGO = "Django"
    SQLALCHEMY = "SQLAlchemy"


class TableRows(NamedTuple):
    columns: tuple[str, ...]
    rows: Sequence[tuple[Value, ...]]


@dataclass(frozen=True)
class Snapshot:
    """The test's database as a request has found it, including what the test has not committed."""

    tables: Mapping[str, TableRows]
    schema: Schema = field(default_factory=PostgresSchema)
    isolation: Isolation = Isolation.READ_COMMITTED
    """That of a transaction which does not ask for another."""


@dataclass(frozen=True, kw_only=True)
class RecordedRequest:
    """A request that a test has made, and that has written to the database."""

    endpoint: str
    """The method, the route and any operation, such as ``POST /orders/<id>/pay`` or ``POST /graphql (pay)``."""
    test: str
    """The node id of the test."""
    ordinal: int = 1
    """Its number among the requests of that test to the same endpoint."""
    ordinal_at_route: int = 1
    """The same, whatever their operations are."""
    is_query: bool = False
    """Whether it is a query of GraphQL."""
    status: int
    orm: OrmName
    snapshot: Snapshot
    written_tables: frozenset[str] = frozenset()
    """Those of the snapshot that its statements name, apart from sessions."""
    redis_keys: InitialKeys = field(default_factory=dict)
    """Those that it has used on a real server. A checkpoint has the keys of fakeredis in its own memory."""
    invariants: tuple[str, ...] = ()
    """The names of those that apply to its test."""

    @property
    def method(self) -> str:
        return self.endpoint.partition(" ")[0]

    @property
    def is_get(self) -> bool:
        """A query counts as one, since it is not meant to write either."""
        return self.method == "GET" or self.is_query


@dataclass(frozen=True)
class HttpResponse:
    status: int
    location: str = ""
    body: str = field(default="", repr=False)
    """Empty unless the response is JSON or text."""
    is_json: bool = False
    error: str = ""
    """The exception that the application did not handle, if any."""
    error_stack: CallStack = ()
    error_codes: frozenset[str] = frozenset()
    """Of the errors that GraphQL or JSON-RPC reports despite the status. An error without a code has an empty one."""

    @classmethod
    def of(cls, status: int, headers: Mapping[str, str], body: bytes) -> Self:
        """``headers`` must ignore case, or have its names in lower case."""
        content_type = headers.get("content-type", "text/plain")
        is_json = "json" in content_type
        is_text = is_json or content_type.startswith("text/") or "xml" in content_type
        text = body.decode(errors="replace") if is_text else ""
        return cls(int(status), headers.get("location", ""), text, is_json)

    @property
    def is_server_error(self) -> bool:
        return self.status >= 500

    @property
    def outline(self) -> str:
        """What tells an accepted request from a refused one: the status, any errors, and where a redirect leads."""
        if self.error_codes:
            codes = ", ".join(sorted(self.error_codes - {""}))
            return f"{self.status}{WITH_ERRORS} ({codes})" if codes else f"{self.status}{WITH_ERRORS}"
        if not self.location:
            return str(self.status)
        return f"{self.status} to {_VARIABLE_SEGMENT.sub('*', urlsplit(self.location).path)}"

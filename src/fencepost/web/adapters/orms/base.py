"""The interface between the adapter for an ORM and the rest of the plugin."""

import contextlib
from collections.abc import Callable, Hashable, Iterator, Mapping
from contextvars import ContextVar
from dataclasses import dataclass, field
from string.templatelib import Template
from typing import Any, Protocol

from fencepost.base.call_sites import CallStack
from fencepost.storage.sql.dialects import POSTGRES, SQLITE, Dialect
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.recordings import OrmName, Snapshot
from fencepost.web.data.schemas import OrmSchema

MISSES_COPY = "uses a database connection that Fencepost cannot redirect to PostgreSQL"

is_orm_executing: ContextVar[bool] = ContextVar("is_orm_executing", default=False)
"""Whether the driver's calls are those for a statement of the ORM, which is traced, or Fencepost's own."""


class RowGone(Exception):
    """An argument of a function cannot be loaded again. A request would be refused before it got to that function."""


@dataclass(frozen=True, kw_only=True)
class OrmStatement:
    """A statement that the ORM is about to execute for a test."""

    sql: str
    orm: OrmName
    database: Hashable
    """A key that tells the databases of one ORM apart."""
    vendor: str
    """The kind of database, such as ``sqlite`` or ``postgresql``."""
    connection: Any
    """The DB-API connection. What is executed on it directly is hidden from the ORM."""
    obstacle: NotExamined | None = None
    """Why a request that executes this statement cannot be replayed."""
    is_set_up: bool = False
    """Whether it flushes changes that were pending before the current unit began."""
    is_for_update: Callable[[], bool] = lambda: False
    """Tells whether the query asks for a lock on its rows. For SQLite, the ORMs leave that out of ``sql``."""

    @property
    def dialect(self) -> Dialect:
        # SQLite accepts the quotes of other databases, too, which is enough to see that those are written.
        return POSTGRES if self.vendor == "postgresql" else SQLITE


Trace = Callable[[OrmStatement], None]


@dataclass(frozen=True, kw_only=True)
class Address:
    """Where a replay reaches the copy."""

    host: str
    """The directory of a Unix socket."""
    port: int
    user: str
    password: str = field(repr=False)
    database: str

    @property
    def socket_path(self) -> str:
        return f"{self.host}/.s.PGSQL.{self.port}"


BeforeStatement = Callable[[CallStack], None]
"""A callback that takes the lines that lead to the next statement."""


class Redirection(Protocol):
    """An ORM that was pointed at the copy, in a fork of the test process.

    The connections of the test must be neither used nor closed there, since the test still needs them.
    """

    def __init__(self, address: Address, settings: Mapping[str, object], before_statement: BeforeStatement) -> None:
        """Point the ORM at the copy. ``settings`` are those of production."""

    @staticmethod
    def load_drivers() -> None:
        """Import the drivers before the sandbox is in force.

        Without its binary package, psycopg starts a program to find libpq.
        """

    def create_tables(self, snapshot: Snapshot, migration_failure: str) -> OrmSchema:
        """Create those tables of the snapshot that the ORM knows better than the test's database does."""

    async def commit_injected(self) -> None:
        """Commit a session that the test has injected, as the dependency that it replaces would."""

    def new_session(self, *, is_async: bool) -> object:
        """Return the argument of an invariant that takes one."""

    def require_copy(self) -> None:
        """Raise ``NotExamined`` if the replay has tried to bypass the copy."""


def text_of(sql: Any, cursor: Any) -> str:
    """Return a statement as text. PostgreSQL's drivers also take bytes, templates, and the objects of their ``sql``."""
    if isinstance(sql, Template):
        return "value".join(sql.strings)
    if isinstance(sql, bytes):
        return sql.decode(errors="replace")
    return str(sql.as_string(cursor) if hasattr(sql, "as_string") else sql)


@contextlib.contextmanager
def rolled_back(connection: Any, cursor: Any) -> Iterator[None]:
    """Undo what the block does on a test's connection to PostgreSQL, where an error would abort its transaction."""
    ending = ["ROLLBACK TO SAVEPOINT fencepost", "RELEASE SAVEPOINT fencepost"]
    try:
        cursor.execute("SAVEPOINT fencepost")
    except Exception:
        # A connection in autocommit mode may have executed BEGIN. Trying is the only way to tell with every driver.
        if not connection.autocommit:
            raise
        cursor.execute("BEGIN")
        ending = ["ROLLBACK"]
    try:
        yield
    finally:
        for statement in ending:
            cursor.execute(statement)

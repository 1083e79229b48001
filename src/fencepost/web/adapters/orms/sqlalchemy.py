"""The adapter for SQLAlchemy, with or without asyncio."""

import contextlib
import importlib
import os
import sys
from collections.abc import Callable, Hashable, Iterator, Mapping
from typing import Any

from fencepost.base.call_sites import CallStack
from fencepost.web.adapters import sqlalchemy_private
from fencepost.web.adapters.orms.base import (
    MISSES_COPY,
    Address,
    BeforeStatement,
    OrmStatement,
    Trace,
    is_orm_executing,
)
from fencepost.web.adapters.orms.sqlalchemy_changes import ChangeSites
from fencepost.web.adapters.orms.sqlalchemy_engines import StandIns, load_drivers
from fencepost.web.adapters.orms.sqlalchemy_order import fix_order_of_flushes
from fencepost.web.adapters.orms.sqlalchemy_sessions import InheritedSessions, is_flushing_set_up
from fencepost.web.adapters.orms.sqlalchemy_tables import orm_schema_for
from fencepost.web.adapters.stacks import request_stack
from fencepost.web.data.obstacles import NotExamined, UnsupportedStack
from fencepost.web.data.production_settings import ISOLATION_LEVEL
from fencepost.web.data.recordings import OrmName, Snapshot
from fencepost.web.data.schemas import OrmSchema

MODULE = "sqlalchemy"
OLDEST_VERSION = (1, 4)


@contextlib.contextmanager
def hook(trace: Trace, sqlalchemy: Any) -> Iterator[None]:
    obstacle = None
    if tuple(map(int, sqlalchemy.__version__.split(".")[:2])) < OLDEST_VERSION:
        obstacle = UnsupportedStack(f"uses SQLAlchemy {sqlalchemy.__version__}; only 1.4 and later are supported")

    def before_execute(connection: Any, _cursor: object, sql: str, _values: object, context: Any, *_: object) -> None:
        is_orm_executing.set(True)
        statement = OrmStatement(
            sql=sql,
            orm=OrmName.SQLALCHEMY,
            database=_database_of(connection.engine),
            vendor=connection.dialect.name,
            connection=connection.connection,
            obstacle=obstacle,
            is_set_up=is_flushing_set_up(),
            is_for_update=lambda: sqlalchemy_private.is_for_update(context),
        )
        trace(statement)

    def after_execute(*_: object) -> None:
        is_orm_executing.set(False)

    listeners: dict[str, Callable[..., None]] = {
        "before_cursor_execute": before_execute,
        "after_cursor_execute": after_execute,
        "handle_error": after_execute,
    }
    with contextlib.ExitStack() as stack:
        for event, listener in listeners.items():
            sqlalchemy.event.listen(sqlalchemy.engine.Engine, event, listener)
            stack.callback(sqlalchemy.event.remove, sqlalchemy.engine.Engine, event, listener)
        yield


def _database_of(engine: Any) -> Hashable:
    """Return a key for an engine's database, without the server: that has many names, and a replica another."""
    url = engine.url
    if engine.dialect.name != "sqlite":
        return (engine.dialect.name, url.database)
    if url.database in (None, "", ":memory:"):
        return id(engine.pool)
    return os.path.abspath(str(url.database).removeprefix("file:"))


class SqlAlchemyRedirection:
    """The ``Redirection`` of SQLAlchemy: of every engine, and of the connections and sessions of fixtures."""

    def __init__(self, address: Address, settings: Mapping[str, object], before_statement: BeforeStatement) -> None:
        sqlalchemy_private.check_for_replays()
        self._before_statement = before_statement
        self._has_missed_copy = False
        self._last_stack: CallStack = ()
        self._stand_ins = StandIns(address, settings.get(ISOLATION_LEVEL))
        self._sessions = InheritedSessions(self._stand_ins)
        self._stand_ins.install()
        self._changes = ChangeSites()
        fix_order_of_flushes()
        sqlalchemy: Any = importlib.import_module("sqlalchemy")
        sqlalchemy.event.listen(sqlalchemy.engine.Engine, "before_cursor_execute", self._announce_statement)
        for event in ("commit", "rollback"):
            sqlalchemy.event.listen(sqlalchemy.engine.Engine, event, self._announce_end)

    @staticmethod
    def load_drivers() -> None:
        load_drivers()

    def create_tables(self, snapshot: Snapshot, migration_failure: str) -> OrmSchema:  # noqa: ARG002 - it runs none
        """Create none: the metadata may differ from the tables that migrations have made."""
        return orm_schema_for(snapshot.schema)

    async def commit_injected(self) -> None:
        await self._sessions.commit()
        await self._stand_ins.commit_inherited_connections()

    def new_session(self, *, is_async: bool) -> object:
        engine = self._stand_ins.reader(is_async=is_async)
        if is_async:
            asyncio = importlib.import_module("sqlalchemy.ext.asyncio")
            return asyncio.AsyncSession(asyncio.AsyncEngine(engine))
        return (sys.modules.get("sqlmodel") or importlib.import_module("sqlalchemy.orm")).Session(engine)

    def require_copy(self) -> None:
        if self._has_missed_copy:
            raise NotExamined(MISSES_COPY)

    def _announce_statement(
        self, connection: Any, _cursor: object, _sql: str, _values: object, context: Any, _is_many: object
    ) -> None:
        self._announce(connection, self._changes.stack_for(context))

    def _announce_end(self, connection: Any) -> None:
        """Announce the end of a transaction. A commit in a dependency of a library has no line of its own."""
        self._announce(connection, request_stack() or self._last_stack)

    def _announce(self, connection: Any, stack: CallStack) -> None:
        if not self._stand_ins.includes(connection.engine):
            self._has_missed_copy = True  # the application may catch the exception
            self.require_copy()
        self._last_stack = stack
        self._before_statement(stack)

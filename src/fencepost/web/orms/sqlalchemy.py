"""SQLAlchemy, with or without asyncio."""

import contextlib
import importlib
import importlib.util
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from fencepost.web.frameworks.base import run_in_new_loop
from fencepost.web.orms.base import Address, Statement, Trace
from fencepost.web.orms.sqlalchemy_tables import create_tables
from fencepost.web.records import NotExamined, OrmName, Snapshot, UnsupportedStack

MODULE = "sqlalchemy"

_SYNC_DRIVERS = ("psycopg2", "psycopg", "pg8000")
_ASYNC_DRIVERS = ("asyncpg", "psycopg")


@contextlib.contextmanager
def hook(trace: Trace, sqlalchemy: Any) -> Iterator[None]:
    def before_execute(connection: Any, _cursor: object, sql: str, *_: object) -> None:
        url = connection.engine.url
        statement = Statement(
            sql=sql,
            orm=OrmName.SQLALCHEMY,
            database=(url.host, url.port, url.database),
            vendor=connection.dialect.name,
            connection=connection.connection.dbapi_connection,
        )
        trace(statement)

    event = (sqlalchemy.engine.Engine, "before_cursor_execute", before_execute)
    sqlalchemy.event.listen(*event)
    try:
        yield
    finally:
        sqlalchemy.event.remove(*event)


class SqlAlchemyRedirection:
    """Implements ``Redirection``. It covers every engine, and every session that a fixture has bound to one."""

    def __init__(self, address: Address, _settings: Mapping[str, object], before_statement: Callable[[], None]) -> None:
        self._sqlalchemy: Any = importlib.import_module("sqlalchemy")
        self._sessions: Any = importlib.import_module("sqlalchemy.orm.session")
        self._address = address
        self._before_statement = before_statement
        self._inherited: list[Any] = []  # a connection that is garbage-collected would be rolled back
        self._test_sessions = list(self._sessions._sessions.values())  # noqa: SLF001 - there is no public list
        self._engine = self._create_engine()
        self._async_engine: Any = None
        if importlib.util.find_spec("greenlet") and _installed(_ASYNC_DRIVERS):
            self._async_engine = self._create_async_engine()
        self._redirect_engines()
        self._detach_sessions()

    def create_tables(self, snapshot: Snapshot) -> list[str]:
        return create_tables(self._engine, snapshot)

    def begin_request(self) -> None:
        """Do nothing: the sessions of the test have been reset already."""

    def end_request(self, *, has_succeeded: bool) -> None:
        """Commit a session that the test has injected, as the dependency that it replaces would."""
        for session in self._test_sessions:
            if not (has_succeeded and session.in_transaction() and session.is_active):
                continue
            if not self._is_async(session):
                self._sessions.Session.commit(session)

    def _is_async(self, session: Any) -> bool:
        transaction = session.get_transaction()
        return any(bind.dialect.is_async for bind in transaction._connections)  # noqa: SLF001 - not public

    def _url(self, driver: str) -> Any:
        address = self._address
        query = {"host": address.host, "port": str(address.port)}
        if driver == "pg8000":
            query = {"unix_sock": address.socket_path}
        return self._sqlalchemy.engine.URL.create(
            f"postgresql+{driver}", address.user, address.password, database=address.database, query=query
        )

    def _create_engine(self) -> Any:
        driver = _installed(_SYNC_DRIVERS)
        if driver is None:
            raise UnsupportedStack("needs a PostgreSQL driver for SQLAlchemy; run pip install psycopg2-binary")
        engine = self._sqlalchemy.create_engine(self._url(driver), poolclass=self._sqlalchemy.pool.NullPool)
        engine.connect().close()  # the first connection asks the server about itself, which no replay should repeat
        return engine

    def _create_async_engine(self) -> Any:
        create = importlib.import_module("sqlalchemy.ext.asyncio").create_async_engine
        engine = create(self._url(str(_installed(_ASYNC_DRIVERS))), poolclass=self._sqlalchemy.pool.NullPool)

        async def connect_once() -> None:
            async with engine.connect():
                pass

        run_in_new_loop(connect_once())
        return engine.sync_engine

    def _copy_for(self, bind: Any) -> Any:
        """Return the engine that stands in for an engine or a connection of the test."""
        if not bind.dialect.is_async:
            return self._engine
        if self._async_engine is None:
            raise UnsupportedStack("needs a PostgreSQL driver for asyncio; run pip install asyncpg")
        return self._async_engine

    def _is_copy(self, bind: Any) -> bool:
        return any(engine and bind.engine.pool is engine.pool for engine in (self._engine, self._async_engine))

    def _redirect_engines(self) -> None:
        engines = self._sqlalchemy.engine.Engine
        transactions = self._sessions.SessionTransaction
        connect = engines.connect
        connection_for_bind = transactions._connection_for_bind  # noqa: SLF001 - a flush does not call Session.connection

        def connect_to_copy(engine: Any) -> Any:
            return connect(engine if self._is_copy(engine) else self._copy_for(engine))

        def connection_to_copy(transaction: Any, bind: Any, *arguments: Any, **options: Any) -> Any:
            bind = bind if self._is_copy(bind) else self._copy_for(bind)
            return connection_for_bind(transaction, bind, *arguments, **options)

        def announce(connection: Any, *_: object) -> None:
            if not self._is_copy(connection):  # otherwise a replay that misses the copy would look correct
                raise NotExamined("uses a connection that the test has opened")
            self._before_statement()

        engines.connect = connect_to_copy
        transactions._connection_for_bind = connection_to_copy  # noqa: SLF001 - as above
        for event in ("before_cursor_execute", "commit", "rollback"):
            self._sqlalchemy.event.listen(engines, event, announce)

    def _detach_sessions(self) -> None:
        """In production, a request begins without a transaction, and with nothing loaded."""
        for session in self._test_sessions:
            self._inherited.append(session._transaction)  # noqa: SLF001 - `close` would use the test's connection
            session._transaction = session._nested_transaction = None  # noqa: SLF001 - as above
            session.expire_all()


def _installed(drivers: Sequence[str]) -> str | None:
    return next(filter(importlib.util.find_spec, drivers), None)

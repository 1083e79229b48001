"""Gives each engine of the test a stand-in that connects to the copy, and is otherwise configured alike."""

import contextlib
import functools
import importlib
import sys
from datetime import datetime
from typing import Any, NamedTuple

from fencepost.base.heap import instances_of
from fencepost.base.patching.attributes import patch_permanently
from fencepost.web.adapters import sqlalchemy_private
from fencepost.web.adapters.event_loops import run_in_new_loop
from fencepost.web.adapters.orms.base import Address
from fencepost.web.data.obstacles import UnsupportedStack

_SYNC_DRIVERS = ("psycopg2", "psycopg", "pg8000")
_ASYNC_DRIVERS = ("asyncpg", "psycopg")


class _Configuration(NamedTuple):
    """The settings of a stand-in. Engines with equal settings share one."""

    driver: str
    is_async: bool
    replaces_sqlite: bool
    isolation_level: object
    json_serializer: object
    json_deserializer: object
    is_future: bool
    """Whether SQLAlchemy 1.4 behaves like version 2."""


class StandIns:
    """The engines that connect to the copy in place of the test's."""

    def __init__(self, address: Address, isolation_level: object) -> None:
        self._sqlalchemy: Any = importlib.import_module("sqlalchemy")
        self._address = address
        self._isolation_level = isolation_level
        self._engines: dict[_Configuration, Any] = {}
        self._stand_ins: dict[Any, Any] = {}
        self._test_dialects: dict[Any, Any] = {}
        engines, connections = self._sqlalchemy.engine.Engine, self._sqlalchemy.engine.Connection
        # An object whose constructor has failed has no dialect.
        binds = [each for each in instances_of(engines, connections) if "dialect" in vars(each)]
        self._test_engines = [each for each in binds if isinstance(each, engines)]
        self._test_connections = [
            each for each in binds if isinstance(each, connections) and sqlalchemy_private.is_connected(each)
        ]
        self._inherited: list[object] = []  # a connection that is garbage-collected would be rolled back

    def install(self) -> None:
        """Make every engine and connection use the copy from now on."""
        if any(engine.dialect.name == "sqlite" for engine in self._test_engines):
            self._remove_global_listeners()
        for engine in self._test_engines:
            with contextlib.suppress(UnsupportedStack):  # the request may not need this one
                self.stand_in_for(engine)
        for engine in self._engines.values():
            _connect_once(engine)
        for connection in self._test_connections:
            self._reconnect(connection)
        self._redirect("connect")
        self._redirect("raw_connection")

    def includes(self, engine: Any) -> bool:
        return any(engine.pool is each.pool for each in self._engines.values())

    def stand_in_for(self, engine: Any) -> Any:
        if self.includes(engine):
            return engine
        if engine not in self._stand_ins:
            stand_in = self._engine_for(self._configuration_of(engine))
            if options := _without_isolation_level(engine):
                stand_in = stand_in.execution_options(**options)
            self._stand_ins[engine] = stand_in
            root = sqlalchemy_private.root_of(engine)
            for each in (engine, root):  # an application may ask for the dialect, as to choose an upsert
                self._test_dialects.setdefault(root, each.dialect)
                each.dialect = stand_in.dialect
        return self._stand_ins[engine]

    def bind_for(self, bind: Any) -> Any:
        """Return the engine in place of a fixture's connection, since production binds a session to an engine."""
        return bind.engine if bind in self._test_connections else bind

    def reader(self, *, is_async: bool) -> Any:
        configuration = _Configuration(
            driver=_driver("", is_async=is_async),
            is_async=is_async,
            replaces_sqlite=False,
            isolation_level="AUTOCOMMIT",
            json_serializer=None,
            json_deserializer=None,
            is_future=True,
        )
        return self._engine_for(configuration)

    async def commit_inherited_connections(self) -> None:
        for connection in self._test_connections:
            if connection.in_transaction():
                await call(connection.get_transaction().commit, is_async=connection.dialect.is_async)

    def _redirect(self, name: str) -> None:
        method = getattr(self._sqlalchemy.engine.Engine, name)

        def on_copy(engine: Any, *arguments: Any, **options: Any) -> Any:
            return method(self.stand_in_for(engine), *arguments, **options)

        patch_permanently(self._sqlalchemy.engine.Engine, name, on_copy)

    def _remove_global_listeners(self) -> None:
        """Remove the listeners with which SQLAlchemy's manual executes PRAGMA and BEGIN, as they are for SQLite."""
        self._sqlalchemy.pool.Pool.dispatch.connect.clear()
        self._sqlalchemy.engine.Engine.dispatch.begin.clear()

    def _reconnect(self, connection: Any) -> None:
        """Turn a connection of the test into one that connects to the copy when it is first used."""
        try:
            stand_in = self.stand_in_for(connection.engine)
        except UnsupportedStack:
            return
        options = _without_isolation_level(connection)
        self._inherited.append(dict(vars(connection)))
        sqlalchemy_private.reinitialize(connection, stand_in, options)

    def _configuration_of(self, engine: Any) -> _Configuration:
        root = sqlalchemy_private.root_of(engine)
        dialect = self._test_dialects.get(root, engine.dialect)
        level = engine.get_execution_options().get("isolation_level")
        if level == root.get_execution_options().get("isolation_level"):  # the application has not made an exception
            on_connect = sqlalchemy_private.isolation_level_on_connect(dialect)
            level = self._isolation_level or level or on_connect
        serializer, deserializer = sqlalchemy_private.json_functions(dialect)
        return _Configuration(
            driver=_driver(dialect.driver, is_async=dialect.is_async),
            is_async=dialect.is_async,
            replaces_sqlite=dialect.name == "sqlite",
            isolation_level=level,
            json_serializer=serializer,
            json_deserializer=deserializer,
            is_future=sqlalchemy_private.is_future(root),
        )

    def _engine_for(self, configuration: _Configuration) -> Any:
        if configuration not in self._engines:
            self._engines[configuration] = self._create_engine(configuration)
        return self._engines[configuration]

    def _create_engine(self, configuration: _Configuration) -> Any:
        url = self._url(configuration.driver)
        names = ("isolation_level", "json_serializer", "json_deserializer")
        options = {name: getattr(configuration, name) for name in names if getattr(configuration, name)}
        if configuration.is_async:  # a connection belongs to one event loop, and a request may run several
            create = importlib.import_module("sqlalchemy.ext.asyncio").create_async_engine
            engine = create(url, poolclass=self._sqlalchemy.pool.NullPool, **options).sync_engine
        else:
            engine = self._sqlalchemy.create_engine(url, pool_size=0, future=configuration.is_future, **options)
        if configuration.replaces_sqlite:
            _ignore_time_zones(self._sqlalchemy, engine.dialect)
        return engine

    def _url(self, driver: str) -> Any:
        address = self._address
        query = {"host": address.host, "port": str(address.port)}
        if driver == "pg8000":
            query = {"unix_sock": address.socket_path}
        return self._sqlalchemy.engine.URL.create(
            f"postgresql+{driver}", address.user, address.password, database=address.database, query=query
        )


def load_drivers() -> None:
    """Import the drivers that take the place of SQLite's. The tests have imported any other that a stand-in uses."""
    with contextlib.suppress(UnsupportedStack):  # the request may not need it
        _driver("", is_async=False)
    if "sqlalchemy.ext.asyncio" in sys.modules:
        with contextlib.suppress(UnsupportedStack):  # as above
            _driver("", is_async=True)


async def call(function: Any, *, is_async: bool) -> None:
    """Call a synchronous method of SQLAlchemy. With an asynchronous driver, that needs a greenlet."""
    if is_async:
        await importlib.import_module("sqlalchemy.util").greenlet_spawn(function)
    else:
        function()


def _without_isolation_level(bind: Any) -> dict[str, object]:
    return {name: value for name, value in bind.get_execution_options().items() if name != "isolation_level"}


def _driver(preferred: str, *, is_async: bool) -> str:
    drivers = _ASYNC_DRIVERS if is_async else _SYNC_DRIVERS
    if preferred in drivers:
        return preferred
    dialects = importlib.import_module("sqlalchemy.dialects.postgresql")
    for driver in drivers:
        if hasattr(dialects, driver) and _can_import(driver):
            return driver
    package = "asyncpg" if is_async else "psycopg2-binary"
    raise UnsupportedStack(f"needs a PostgreSQL driver for SQLAlchemy; run pip install {package}")


@functools.cache
def _can_import(driver: str) -> bool:
    """Return whether a driver can be imported. Psycopg can be installed without the libpq that it needs."""
    try:
        importlib.import_module(driver)
    except ImportError:
        return False
    return True


def _connect_once(engine: Any) -> None:
    """Make the first connection of an engine. It asks the server about itself, which no replay should repeat."""

    def connect() -> None:
        engine.connect().close()
        engine.dispose()

    if engine.dialect.is_async:
        run_in_new_loop(call(connect, is_async=True))
    else:
        connect()


def _ignore_time_zones(sqlalchemy: Any, dialect: Any) -> None:
    """Drop the time zone of a value for a column that has none, as SQLite does. asyncpg would refuse it."""

    def naive(value: object) -> object:
        return value.replace(tzinfo=None) if isinstance(value, datetime) else value

    def bind_processor(column_type: Any, _dialect: object) -> object:
        return None if column_type.timezone else naive

    base = dialect.colspecs.get(sqlalchemy.DateTime, sqlalchemy.DateTime)
    lenient = type(base.__name__, (base,), {"bind_processor": bind_processor})
    dialect.colspecs = {**dialect.colspecs, sqlalchemy.DateTime: lenient}

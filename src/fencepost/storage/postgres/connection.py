"""Fencepost's own connection to a database, through whichever DB-API driver is installed."""

import contextlib
import importlib
import importlib.util
import os
import re
import sys
import threading
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from fencepost.base.errors import ConfigError
from fencepost.base.text import one_line
from fencepost.drivers.errors import ErrorFields
from fencepost.storage.guard.addresses import ServerURL
from fencepost.storage.guard.rules import guard

Connect = Callable[[], Any]
"""Opens a DB-API connection that bypasses the proxy."""

Query = Callable[[str], Sequence[tuple[Any, ...]]]
"""Executes one statement in autocommit mode, and returns its rows."""

INSUFFICIENT_PRIVILEGE = "42501"
OBJECT_IN_USE = "55006"
_LIBPQ_DRIVERS = ("psycopg2", "psycopg")
_PG8000_TLS = {"disable": False, "allow": None, "prefer": None, "require": True}
_NEEDS_ESCAPE = re.compile(r"[\\'\udc80-\udcff]")
_ESCAPES = str.maketrans(
    {"\\": "\\\\", "'": "''"} | {chr(0xDC00 + byte): f"\\x{byte:x}" for byte in range(0x80, 0x100)}
)


class QueryFailed(Exception):
    """One of Fencepost's own statements has failed, or its connection has."""

    def __init__(self, error: Exception) -> None:
        fields = ErrorFields.of(error)
        first_line, _, _ = fields.message.strip().partition("\n")  # the others quote the statement
        super().__init__(one_line(first_line))
        self.sqlstate = fields.sqlstate


class Client:
    """A connection in autocommit mode, which is opened when it is needed. Any thread may use it.

    Statements take no parameters, since the drivers disagree about them. Use ``literal`` for values.
    """

    def __init__(self, connect: Connect, setup: str = "") -> None:
        self._connect = connect
        self._setup = setup
        self._connection: Any = None
        self._lock = threading.RLock()

    def query(self, sql: str) -> list[tuple[Any, ...]]:
        """Execute one statement and return its rows, or execute several as one transaction. Raise ``QueryFailed``."""
        with self._lock:
            try:
                return self._execute(sql)
            except BaseException as error:
                self.close()  # after Ctrl-C, a driver may be in the middle of a message
                if isinstance(error, Exception) and not isinstance(error, ConfigError):
                    raise QueryFailed(error) from None  # the driver's frames would show the password
                raise

    def close(self) -> None:
        with self._lock:
            connection, self._connection = self._connection, None
            if connection is not None:
                _close(connection)

    def _execute(self, sql: str) -> list[tuple[Any, ...]]:
        if self._connection is None:
            self._connection = self._connect()
            _configure(self._connection)
            if self._setup:
                self._execute(self._setup)
        with contextlib.closing(self._connection.cursor()) as cursor:
            cursor.execute(sql)
            return [tuple(row) for row in cursor.fetchall()] if cursor.description else []


def _configure(connection: Any) -> None:
    """Put a new connection into autocommit mode, and make it use UTF-8.

    The default is the encoding of the database. For SQL_ASCII, a driver would return bytes, or accept only ASCII.
    """
    connection.autocommit = True
    if hasattr(connection, "set_client_encoding"):  # psycopg2 would not notice the statement
        connection.set_client_encoding("UTF8")
        return
    with contextlib.closing(connection.cursor()) as cursor:
        cursor.execute("SET client_encoding = 'UTF8'")


def _close(connection: Any) -> None:
    with contextlib.suppress(Exception):  # pg8000 complains if the connection is broken
        connection.close()


def literal(value: str | None) -> str:
    """Quote a value, in a way that does not depend on ``standard_conforming_strings``.

    A surrogate stands for a byte that is not UTF-8, as with the error handler ``surrogateescape``.
    """
    if value is None:
        return "NULL"
    escaped = _NEEDS_ESCAPE.sub(lambda match: match[0].translate(_ESCAPES), value)  # by itself, `translate` is slow
    return f"E'{escaped}'"


def open_connection(url: ServerURL, libpq_options: Mapping[str, str], driver: str | None = None) -> Any:
    """Open a connection in autocommit mode and in UTF-8, which the guard neither checks nor sends through a proxy.

    ``driver`` is psycopg2, psycopg or pg8000. The default is one that is installed, and if possible imported already.
    """
    driver = driver or _choose_driver()
    with guard.trusted():
        if driver == "pg8000":
            connection = _open_with_pg8000(url, libpq_options)
        else:
            url = replace(url, parameters={**url.parameters, **libpq_options})
            connection = importlib.import_module(driver).connect(url.text)
    try:
        _configure(connection)
    except BaseException:
        _close(connection)
        raise
    return connection


def _choose_driver() -> str:
    installed = [name for name in _LIBPQ_DRIVERS if importlib.util.find_spec(name)]
    if installed:
        return next((name for name in installed if name in sys.modules), installed[0])
    if importlib.util.find_spec("pg8000"):
        return "pg8000"
    raise ConfigError(
        "Fencepost needs psycopg, psycopg2 or pg8000 for a connection of its own;"
        " run pip install 'fencepost[postgres-server]'"
    )


def _open_with_pg8000(url: ServerURL, libpq_options: Mapping[str, str]) -> Any:
    sslmode = libpq_options.get("sslmode") or url.parameters.get("sslmode") or os.environ.get("PGSSLMODE") or "prefer"
    if url.parameters.keys() - {"sslmode"} or sslmode not in _PG8000_TLS:
        raise ConfigError("pg8000 does not support the server's connection parameters; install psycopg2 or psycopg")
    endpoint = url.endpoint
    address = {"unix_sock": endpoint.host} if endpoint.is_unix else {"host": endpoint.host, "port": endpoint.port}
    return importlib.import_module("pg8000.dbapi").connect(
        user=url.user or os.environ.get("PGUSER") or os.environ.get("USER"),
        password=url.password or os.environ.get("PGPASSWORD"),
        database=url.database,
        ssl_context=_PG8000_TLS[sslmode],
        application_name=libpq_options.get("application_name"),
        **address,
    )

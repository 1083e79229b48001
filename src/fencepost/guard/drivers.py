"""Guard the database drivers that can connect without Python's sockets, by wrapping their connect functions."""

import contextlib
import functools
import os
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager
from itertools import zip_longest
from typing import Any

from fencepost.guard.addresses import DEFAULT_PORTS, Endpoint, ServerKind
from fencepost.guard.imports import when_imported
from fencepost.guard.rules import guard
from fencepost.notices import Topic, post
from fencepost.patching import patched

_LIBPQ_VARIABLES = {
    "host": "PGHOST",
    "hostaddr": "PGHOSTADDR",
    "port": "PGPORT",
    "service": "PGSERVICE",
    "dbname": "PGDATABASE",
    "user": "PGUSER",
}
"""The connection parameters that decide where libpq connects, and the variables that it reads if they are missing."""

_MYSQL_POSITIONAL = ("host", "user", "password", "database", "port", "unix_socket")
"""The order of the positional parameters of a MySQL connection."""


@contextlib.contextmanager
def guarded() -> Iterator[None]:
    """Check the connections of these drivers within the context, whenever they are imported."""
    with (
        when_imported("psycopg", _guard_psycopg),
        when_imported("psycopg2", _guard_psycopg2),
        when_imported("asyncpg.connect_utils", _guard_asyncpg),
        when_imported("MySQLdb.connections", functools.partial(_guard_mysql, "mysqlclient")),
        when_imported("mariadb.connections", functools.partial(_guard_mysql, "mariadb")),
        when_imported("mysql.connector.connection_cext", _guard_mysql_connector),
        when_imported("apsw", _report_apsw),
    ):
        yield


def _check_libpq(given: Mapping[str, Any], unseen_driver: str | None = None) -> dict[str, Any]:
    """Check every server that libpq may try, and return the parameters to override if the connection is redirected."""
    settings = {}
    for name, variable in _LIBPQ_VARIABLES.items():
        settings[name] = str(given.get(name) or os.environ.get(variable, ""))
    database = settings["dbname"] or settings["user"]
    for endpoint in _libpq_endpoints(settings):
        if storage := guard.redirection(endpoint, database):
            guard.check_database(storage.kind, storage.endpoint, database=storage.database, unseen_driver=unseen_driver)
            return {
                "host": storage.host,
                "port": storage.port,
                "dbname": storage.database,
                "password": storage.password,
            }
        guard.check_database(ServerKind.POSTGRES, endpoint, database=database, unseen_driver=unseen_driver)
    return {}


def _libpq_endpoints(settings: Mapping[str, str]) -> Iterator[Endpoint]:
    """Yield each of the alternative servers that these settings name."""
    if settings["service"]:  # the service file may name any server, so use the name of the service as the host
        yield Endpoint(settings["service"])
        return
    ports = settings["port"].split(",")
    pairs = zip_longest(settings["hostaddr"].split(","), settings["host"].split(","))
    for index, (address, host) in enumerate(pairs):
        port = ports[min(index, len(ports) - 1)].strip()  # a single port applies to all hosts
        number = int(port) if port.isdecimal() else DEFAULT_PORTS[ServerKind.POSTGRES]
        yield Endpoint.of_postgres(address or host or "localhost", number)


@contextlib.contextmanager
def _guard_psycopg(psycopg: Any) -> Iterator[None]:
    def overrides(conninfo: str, options: Mapping[str, Any]) -> dict[str, Any]:
        if not guard.is_watching:
            return {}
        given = {name: value for name, value in options.items() if value is not None}
        return _check_libpq(psycopg.conninfo.conninfo_to_dict(conninfo) | given)

    # Unbind the class methods, so that a subclass still gets instances of itself.
    connect = psycopg.Connection.connect.__func__
    connect_async = psycopg.AsyncConnection.connect.__func__

    @functools.wraps(connect)
    def checked(cls: type, /, conninfo: str = "", **options: Any) -> Any:
        return connect(cls, conninfo, **options | overrides(conninfo, options))

    @functools.wraps(connect_async)
    async def checked_async(cls: type, /, conninfo: str = "", **options: Any) -> Any:
        return await connect_async(cls, conninfo, **options | overrides(conninfo, options))

    with (
        patched(psycopg.Connection, "connect", classmethod(checked)),
        patched(psycopg.AsyncConnection, "connect", classmethod(checked_async)),
        patched(psycopg, "connect", psycopg.Connection.connect),  # this alias would still call the original
    ):
        yield


def _guard_psycopg2(psycopg2: Any) -> AbstractContextManager[None]:
    connect = psycopg2._connect  # noqa: SLF001 - connect() calls it with all arguments merged into one DSN

    def checked(dsn: str, *arguments: Any, **options: Any) -> Any:
        if overrides := _check_libpq(psycopg2.extensions.parse_dsn(dsn), unseen_driver="psycopg2"):
            dsn = psycopg2.extensions.make_dsn(dsn, **overrides)
        return connect(dsn, *arguments, **options)

    return patched(psycopg2, "_connect", checked)


def _guard_asyncpg(connect_utils: Any) -> AbstractContextManager[None]:
    """Guard asyncpg itself, although it usually connects through Python's sockets.

    Under uvloop it bypasses them. Also, a redirection must change the database and the password, not only the address.
    """
    connect = connect_utils._connect_addr  # noqa: SLF001 - it receives the final address of each attempt

    async def checked(*, addr: str | tuple[str, int], params: Any, **options: Any) -> Any:
        endpoint = Endpoint(addr) if isinstance(addr, str) else Endpoint(*addr)
        if storage := guard.redirection(endpoint, params.database):
            endpoint = storage.endpoint
            addr = endpoint.host if endpoint.port is None else (endpoint.host, endpoint.port)
            params = params._replace(database=storage.database, password=storage.password or None)
        guard.check_database(ServerKind.POSTGRES, endpoint, database=params.database)
        return await connect(addr=addr, params=params, **options)

    return patched(connect_utils, "_connect_addr", checked)


def _check_mysql(driver: str, host: str | None, port: int | str | None, unix_socket: str | None) -> None:
    host = host or "localhost"
    if unix_socket and host == "localhost":
        endpoint = Endpoint(unix_socket)
    else:
        endpoint = Endpoint(host, int(port or DEFAULT_PORTS[ServerKind.MYSQL]))
    guard.check_database(ServerKind.MYSQL, endpoint, unseen_driver=driver)


def _guard_mysql(driver: str, connections: Any) -> AbstractContextManager[None]:
    initialize = connections.Connection.__init__

    @functools.wraps(initialize)
    def checked(self: Any, *arguments: Any, **options: Any) -> None:
        given = dict(zip(_MYSQL_POSITIONAL, arguments, strict=False)) | options
        _check_mysql(driver, given.get("host"), given.get("port"), given.get("unix_socket"))
        initialize(self, *arguments, **options)

    return patched(connections.Connection, "__init__", checked)


def _guard_mysql_connector(connection_cext: Any) -> AbstractContextManager[None]:
    connection = connection_cext.CMySQLConnection
    open_connection = connection._open_connection  # noqa: SLF001 - it runs after the option files are read

    def checked(self: Any) -> None:
        host = None if self.unix_socket else self.server_host
        _check_mysql("mysql-connector-python", host, self.server_port, self.unix_socket)
        open_connection(self)

    return patched(connection, "_open_connection", checked)


@contextlib.contextmanager
def _report_apsw(apsw: Any) -> Iterator[None]:
    """Report apsw as an unseen driver: it bypasses the module ``sqlite3``, where Fencepost intercepts statements."""

    def report(connection: Any) -> None:
        if connection.filename:  # not in memory
            post(Topic.UNSEEN_DRIVER, "apsw")

    apsw.connection_hooks.append(report)
    try:
        yield
    finally:
        if report in apsw.connection_hooks:  # the code under test may have replaced the hooks
            apsw.connection_hooks.remove(report)

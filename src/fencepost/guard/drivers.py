"""Guards the drivers that connect in C, where Python's sockets see nothing, by wrapping their ways to connect."""

import functools
import os
from collections.abc import Iterator, Mapping
from itertools import zip_longest
from typing import Any

from fencepost.guard.addresses import DEFAULT_PORTS, Endpoint, ServerKind
from fencepost.guard.imports import when_imported
from fencepost.guard.rules import guard
from fencepost.notices import Topic, post

_LIBPQ_VARIABLES = {
    "host": "PGHOST",
    "hostaddr": "PGHOSTADDR",
    "port": "PGPORT",
    "service": "PGSERVICE",
    "dbname": "PGDATABASE",
    "user": "PGUSER",
}
_MYSQL_POSITIONAL = ("host", "user", "password", "database", "port", "unix_socket")


def install() -> None:
    when_imported("psycopg", _guard_psycopg)
    when_imported("psycopg2", _guard_psycopg2)
    when_imported("asyncpg.connect_utils", _guard_asyncpg)
    when_imported("MySQLdb.connections", functools.partial(_guard_mysql, "mysqlclient"))
    when_imported("mariadb.connections", functools.partial(_guard_mysql, "mariadb"))
    when_imported("mysql.connector.connection_cext", _guard_mysql_connector)
    when_imported("apsw", _note_apsw)


def _check_libpq(given: Mapping[str, Any], unseen_driver: str = "") -> dict[str, Any]:
    """Check every server that libpq may try. Returns the parameters to override, if the connection is redirected."""
    settings = {name: str(given.get(name) or os.environ.get(it, "")) for name, it in _LIBPQ_VARIABLES.items()}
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
    if settings["service"]:  # its file may name any server, so it is known only by its name
        yield Endpoint(settings["service"])
        return
    ports = settings["port"].split(",")
    pairs = zip_longest(settings["hostaddr"].split(","), settings["host"].split(","))
    for index, (address, host) in enumerate(pairs):
        port = ports[min(index, len(ports) - 1)].strip()
        number = int(port) if port.isdecimal() else DEFAULT_PORTS[ServerKind.POSTGRES]
        yield Endpoint.of_postgres(address or host or "localhost", number)


def _guard_psycopg(psycopg: Any) -> None:
    def overrides(conninfo: str, options: Mapping[str, Any]) -> dict[str, Any]:
        if guard.is_trusted:
            return {}
        given = {name: value for name, value in options.items() if value is not None}
        return _check_libpq(psycopg.conninfo.conninfo_to_dict(conninfo) | given)

    connect = psycopg.Connection.connect.__func__
    connect_async = psycopg.AsyncConnection.connect.__func__

    @functools.wraps(connect)
    def checked(cls: type, /, conninfo: str = "", **options: Any) -> Any:
        return connect(cls, conninfo, **options | overrides(conninfo, options))

    @functools.wraps(connect_async)
    async def checked_async(cls: type, /, conninfo: str = "", **options: Any) -> Any:
        return await connect_async(cls, conninfo, **options | overrides(conninfo, options))

    psycopg.Connection.connect = classmethod(checked)
    psycopg.AsyncConnection.connect = classmethod(checked_async)
    psycopg.connect = psycopg.Connection.connect


def _guard_psycopg2(psycopg2: Any) -> None:
    connect = psycopg2._connect  # noqa: SLF001 - connect() calls it with all arguments merged into one DSN

    def checked(dsn: str, *arguments: Any, **options: Any) -> Any:
        if overrides := _check_libpq(psycopg2.extensions.parse_dsn(dsn), unseen_driver="psycopg2"):
            dsn = psycopg2.extensions.make_dsn(dsn, **overrides)
        return connect(dsn, *arguments, **options)

    psycopg2._connect = checked  # noqa: SLF001


def _guard_asyncpg(connect_utils: Any) -> None:
    """With uvloop, asyncpg bypasses Python's sockets. It also needs the redirection, which no socket can give it."""
    connect = connect_utils._connect_addr  # noqa: SLF001 - the one place where the address has been worked out

    async def checked(*, addr: str | tuple[str, int], params: Any, **options: Any) -> Any:
        endpoint = Endpoint(addr) if isinstance(addr, str) else Endpoint(*addr)
        if storage := guard.redirection(endpoint, params.database):
            endpoint = storage.endpoint
            addr = endpoint.host if endpoint.port is None else (endpoint.host, endpoint.port)
            params = params._replace(database=storage.database, password=storage.password or None)
        guard.check_database(ServerKind.POSTGRES, endpoint, database=params.database)
        return await connect(addr=addr, params=params, **options)

    connect_utils._connect_addr = checked  # noqa: SLF001


def _check_mysql(driver: str, host: str | None, port: int | str | None, unix_socket: str | None) -> None:
    host = host or "localhost"
    if unix_socket and host == "localhost":
        endpoint = Endpoint(unix_socket)
    else:
        endpoint = Endpoint(host, int(port or DEFAULT_PORTS[ServerKind.MYSQL]))
    guard.check_database(ServerKind.MYSQL, endpoint, unseen_driver=driver)


def _guard_mysql(driver: str, connections: Any) -> None:
    initialize = connections.Connection.__init__

    @functools.wraps(initialize)
    def checked(self: Any, *arguments: Any, **options: Any) -> None:
        given = dict(zip(_MYSQL_POSITIONAL, arguments, strict=False)) | options
        _check_mysql(driver, given.get("host"), given.get("port"), given.get("unix_socket"))
        initialize(self, *arguments, **options)

    connections.Connection.__init__ = checked


def _guard_mysql_connector(connection_cext: Any) -> None:
    connection = connection_cext.CMySQLConnection
    open_connection = connection._open_connection  # noqa: SLF001 - option files have been read by then

    def checked(self: Any) -> None:
        host = None if self.unix_socket else self.server_host
        _check_mysql("mysql-connector-python", host, self.server_port, self.unix_socket)
        open_connection(self)

    connection._open_connection = checked  # noqa: SLF001


def _note_apsw(apsw: Any) -> None:
    """No harm comes of apsw, but it bypasses the module ``sqlite3``, where statements are seen."""

    def opened(connection: Any) -> None:
        if connection.filename:  # not in memory
            post(Topic.UNSEEN_DRIVER, "apsw")

    apsw.connection_hooks.append(opened)

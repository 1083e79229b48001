"""Guard the database drivers that can connect without Python's sockets, by wrapping their connect functions."""

import contextlib
import functools
from collections.abc import Iterator
from contextlib import AbstractContextManager
from typing import Any

from fencepost.base.notices import Topic, post
from fencepost.base.patching.attributes import patched
from fencepost.base.private import patched_on_import
from fencepost.drivers.postgres import Destination, Detour, intercept_connects
from fencepost.sandbox.endpoints import Endpoint, postgres_endpoints
from fencepost.storage.guard.addresses import DEFAULT_PORTS, ServerKind
from fencepost.storage.guard.rules import guard

_MYSQL_POSITIONAL = ("host", "user", "password", "database", "port", "unix_socket")
"""The order of the positional parameters of a MySQL connection."""


@contextlib.contextmanager
def guarded() -> Iterator[None]:
    """Check the connections of these drivers within the context, whenever they are imported."""
    with (
        intercept_connects(_check_postgres, patched_on_import),
        patched_on_import("MySQLdb.connections", functools.partial(_guard_mysql, "mysqlclient")),
        patched_on_import("mariadb.connections", functools.partial(_guard_mysql, "mariadb")),
        patched_on_import("mysql.connector.connection_cext", _guard_mysql_connector),
        patched_on_import("apsw", _report_apsw),
    ):
        yield


def _check_postgres(destination: Destination) -> Detour | None:
    """Check every server that a driver may try, and send a connection to the storage through this process's proxy.

    This includes the drivers that use Python's sockets: uvloop bypasses those, and a socket cannot change the database.
    """
    if not guard.is_watching:
        return None
    database = destination.database
    password = None
    endpoints = [guard.behind_proxy(endpoint) for endpoint in postgres_endpoints(destination)]
    if storage := guard.redirection(endpoints[0], database):
        endpoints = [storage.endpoint]
        database = storage.database
        password = storage.password
    for endpoint in endpoints:
        guard.check_database(ServerKind.POSTGRES, endpoint, database=database)
        guard.check_role(destination, endpoint)
    proxy = guard.proxy_for(endpoints[0])
    if proxy is None or proxy.port is None:
        return None
    return Detour(proxy.host, proxy.port, database, password)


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

"""The monkeypatch of the PostgreSQL drivers that shows where each connection goes, and can send it elsewhere."""

import contextlib
import functools
import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager
from typing import Any, NamedTuple

from fencepost.base.patching.attributes import patched
from fencepost.base.patching.imports import ModulePatch, when_imported
from fencepost.base.signatures import signature_of

SOCKET_DIRECTORIES = ("/var/run/postgresql", "/tmp")  # noqa: S108 - the defaults of libpq in Debian, and upstream
LIBPQ_VARIABLES = {
    "host": "PGHOST",
    "hostaddr": "PGHOSTADDR",
    "port": "PGPORT",
    "service": "PGSERVICE",
    "dbname": "PGDATABASE",
    "user": "PGUSER",
}
"""The connection parameters that decide where libpq connects, and the variables that it reads if they are missing."""


class Destination(NamedTuple):
    """Where a driver is about to connect. As in libpq, a host or a port may be a comma-separated list."""

    dbname: str
    user: str
    host: str = ""
    port: str = ""
    hostaddr: str = ""
    service: str = ""
    socket_path: str = ""
    """The Unix socket, if the driver has its full path. Then no other address applies."""
    password: str = ""
    """The one that the driver was given. libpq may find another in the environment or in a file."""

    def __repr__(self) -> str:
        return f"<database {self.database}>"  # a traceback with its variables must not show the password

    @property
    def database(self) -> str:
        return self.dbname or self.user


class Detour(NamedTuple):
    """Where to connect instead: the TCP address of a proxy, which offers no encryption."""

    host: str
    port: int
    database: str
    password: str | None = None
    """None keeps the password of the connection."""


ConnectHook = Callable[[Destination], Detour | None]


@contextlib.contextmanager
def intercept_connects(
    hook: ConnectHook, on_import: Callable[[str, ModulePatch], AbstractContextManager[object]] = when_imported
) -> Iterator[None]:
    """Call ``hook`` before each connection of psycopg, psycopg2, asyncpg and pg8000, whenever they are imported."""
    with (
        on_import("psycopg", functools.partial(patch_psycopg, hook)),
        on_import("psycopg2", functools.partial(patch_psycopg2, hook)),
        on_import("asyncpg.connect_utils", functools.partial(patch_asyncpg, hook)),
        on_import("pg8000.core", functools.partial(patch_pg8000, hook)),
    ):
        yield


def libpq_destination(given: Mapping[str, Any]) -> Destination:
    """Return where libpq connects with these parameters."""
    parts = {name: str(given.get(name) or os.environ.get(variable, "")) for name, variable in LIBPQ_VARIABLES.items()}
    return Destination(**parts, password=str(given.get("password") or ""))


def libpq_overrides(hook: ConnectHook, given: Mapping[str, Any]) -> dict[str, Any]:
    """Ask the hook about a connection with these parameters of libpq, and return the parameters to replace."""
    detour = hook(libpq_destination(given))
    if detour is None:
        return {}
    overrides = {
        "host": detour.host,
        "hostaddr": detour.host,
        "port": detour.port,
        "dbname": detour.database,
        # Not "disable": a coroutine should wait as often as it does when it connects to the server itself.
        "sslmode": "prefer",
        "sslrootcert": "",
        "channel_binding": "disable",
    }
    if detour.password is not None:
        overrides["password"] = detour.password
    return overrides


@contextlib.contextmanager
def patch_psycopg(hook: ConnectHook, psycopg: Any) -> Iterator[None]:
    def overrides(conninfo: str, options: Mapping[str, Any]) -> dict[str, Any]:
        given = {name: value for name, value in options.items() if value is not None}
        return libpq_overrides(hook, psycopg.conninfo.conninfo_to_dict(conninfo) | given)

    # Unbind the class methods, so that a subclass still gets instances of itself.
    original = psycopg.Connection.connect.__func__
    original_async = psycopg.AsyncConnection.connect.__func__

    @functools.wraps(original)
    def connect(cls: type, /, conninfo: str = "", **options: Any) -> Any:
        return original(cls, conninfo, **options | overrides(conninfo, options))

    @functools.wraps(original_async)
    async def connect_async(cls: type, /, conninfo: str = "", **options: Any) -> Any:
        return await original_async(cls, conninfo, **options | overrides(conninfo, options))

    with (
        patched(psycopg.Connection, "connect", classmethod(connect)),
        patched(psycopg.AsyncConnection, "connect", classmethod(connect_async)),
        patched(psycopg, "connect", psycopg.Connection.connect),  # this alias would still call the original
    ):
        yield


def patch_psycopg2(hook: ConnectHook, psycopg2: Any) -> AbstractContextManager[None]:
    original = psycopg2._connect  # noqa: SLF001 - connect() calls it with all arguments merged into one DSN

    def connect(dsn: str, *arguments: Any, **options: Any) -> Any:
        if overrides := libpq_overrides(hook, psycopg2.extensions.parse_dsn(dsn)):
            dsn = psycopg2.extensions.make_dsn(dsn, **overrides)
        return original(dsn, *arguments, **options)

    return patched(psycopg2, "_connect", connect)


def patch_asyncpg(hook: ConnectHook, connect_utils: Any) -> AbstractContextManager[None]:
    original = connect_utils._connect_addr  # noqa: SLF001 - it receives the final address of each attempt

    async def connect(*, addr: str | tuple[str, int], params: Any, **options: Any) -> Any:
        password = params.password if isinstance(params.password, str) else ""  # it may be a function
        destination = Destination(params.database, params.user, password=password)
        if isinstance(addr, str):
            detour = hook(destination._replace(socket_path=addr))
        else:
            detour = hook(destination._replace(host=addr[0], port=str(addr[1])))
        if detour is not None:
            addr = (detour.host, detour.port)
            params = params._replace(database=detour.database, sslmode=connect_utils.SSLMode.prefer)
            if detour.password is not None:
                params = params._replace(password=detour.password or None)
        return await original(addr=addr, params=params, **options)

    return patched(connect_utils, "_connect_addr", connect)


def patch_pg8000(hook: ConnectHook, core: Any) -> AbstractContextManager[None]:
    original = core.CoreConnection.__init__
    signature = signature_of(original)
    # In releases that have this parameter, None means "try TLS", and loads all root certificates for each connection.
    no_tls = False if "startup_params" in signature.parameters else None

    @functools.wraps(original)
    def connect(*arguments: Any, **options: Any) -> None:
        call = signature.bind(*arguments, **options)
        call.apply_defaults()
        given = call.arguments
        if given.get("sock") is None and (detour := hook(pg8000_destination(given))):
            given.update(host=detour.host, port=detour.port, database=detour.database, unix_sock=None)
            given["ssl_context"] = no_tls
            if detour.password is not None:
                given["password"] = detour.password or None
        original(*call.args, **call.kwargs)

    return patched(core.CoreConnection, "__init__", connect)


def pg8000_destination(given: Mapping[str, Any]) -> Destination:
    def text(name: str) -> str:
        value = given[name] or ""
        return os.fsdecode(value) if isinstance(value, bytes) else str(value)

    address = (text("database"), text("user"), text("host"), text("port"))
    return Destination(*address, socket_path=text("unix_sock"), password=text("password"))

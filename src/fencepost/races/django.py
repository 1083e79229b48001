"""Lets ``race`` work on Django's test database. Nothing here imports Django unless the test has done so."""

import contextlib
import functools
import importlib
import inspect
import os
import re
import sys
from collections.abc import Awaitable, Callable, Iterator, Mapping
from typing import Any

from fencepost.base.errors import ConfigError
from fencepost.base.patching.attributes import patched
from fencepost.base.text import add_secret
from fencepost.postgres_proxy.address import TLS_SETTINGS, ServerAddress
from fencepost.postgres_proxy.proxy import PostgresProxy
from fencepost.races.ownership import OwnPostgres, owning
from fencepost.races.sqlite import sqlite_database
from fencepost.schedules.actor import current_actor
from fencepost.storage.database import Database, UncommittedSeed
from fencepost.storage.postgres.database import PostgresDatabase
from fencepost.storage.sql.quoting import identifier

ALIAS = "default"
TEST_PREFIX = "test_"
USE_A_TRANSACTIONAL_TEST = (
    "use the fixture transactional_db, @pytest.mark.django_db(transaction=True), or a TransactionTestCase"
)
_ADDRESS_OPTIONS = ("host", "hostaddr", "port", "password")
_CLIENT_RECEIVERS = ("request-exception-", "template-render-")
"""How the ``dispatch_uid`` begins with which a test client listens to a signal for the duration of a request."""

Wrapper = Any
"""A ``DatabaseWrapper``, which is Django's connection for one alias in one thread."""


def django_database() -> contextlib.AbstractContextManager[Database] | None:
    """Return Django's default database, or None if there is none. Raise unless it is a test database, and in use."""
    if not _is_django_in_use():
        return None
    wrapper = _django("db").connections[ALIAS]
    if wrapper.settings_dict["ENGINE"] == "django.db.backends.dummy":
        return None
    if wrapper.vendor not in ("postgresql", "sqlite"):
        name = "MySQL or MariaDB" if wrapper.vendor == "mysql" else wrapper.vendor
        raise ConfigError(f"race does not support {name}; run this test on PostgreSQL or SQLite")
    _require_test_database(wrapper)
    return _postgres_database(wrapper) if wrapper.vendor == "postgresql" else _sqlite_database(wrapper)


def as_request(actor: Callable[[], object]) -> Callable[[], object]:
    """Give an async actor its own thread and connection for the ORM, as ASGI gives to each request.

    Otherwise ``sync_to_async`` would run the queries of all actors in one thread, where a paused one blocks the rest.
    """
    if not _is_django_in_use():
        return actor

    def call() -> object:
        result = actor()
        return _in_own_context(result) if inspect.iscoroutine(result) else result

    return call


@contextlib.contextmanager
def separating_test_clients() -> Iterator[None]:
    """Let the test client of an actor hear only of that actor's exceptions and templates.

    It learns of both through global signals, so it would also raise the exception of any request that overlaps its own.
    """
    if not _is_django_in_use():
        yield
        return
    signal_class = _django("dispatch").Signal
    real_connect = signal_class.connect

    def connect(signal: object, receiver: Callable[..., object], *arguments: Any, **options: Any) -> object:
        owner = current_actor()
        if owner is None or not str(options.get("dispatch_uid")).startswith(_CLIENT_RECEIVERS):
            return real_connect(signal, receiver, *arguments, **options)

        def receive_own(**named: object) -> object:
            return receiver(**named) if current_actor() in (owner, None) else None

        return real_connect(signal, receive_own, *arguments, **options | {"weak": False})

    with patched(signal_class, "connect", connect):
        yield


async def _in_own_context(coroutine: Awaitable[object]) -> object:
    asgiref = importlib.import_module("asgiref.sync")
    async with asgiref.ThreadSensitiveContext():
        try:
            return await coroutine
        finally:
            await asgiref.sync_to_async(_django("db").connections.close_all)()


def _is_django_in_use() -> bool:
    return "django.db" in sys.modules and bool(_django("conf").settings.configured)


def _django(module: str) -> Any:
    return importlib.import_module(f"django.{module}")


def _require_test_database(wrapper: Wrapper) -> None:
    is_under_test = hasattr(_django("core.mail"), "outbox")  # Django's test environment adds this
    if not (is_under_test and _has_test_name(wrapper)):
        raise ConfigError(
            f"refusing to change the database {wrapper.settings_dict['NAME']}, which is not Django's test database;"
            f" {USE_A_TRANSACTIONAL_TEST}"
        )
    try:
        wrapper.ensure_connection()
    except (RuntimeError, AssertionError) as error:  # pytest-django and SimpleTestCase block the access
        raise ConfigError(f"this test may not access the database; {USE_A_TRANSACTIONAL_TEST}") from error
    if wrapper.in_atomic_block or not wrapper.get_autocommit():
        raise UncommittedSeed(
            "the test runs in a transaction, as with the fixture db or in a TestCase, so the actors would not see its"
            f" rows; {USE_A_TRANSACTIONAL_TEST}, and call race outside of atomic()"
        )


def _has_test_name(wrapper: Wrapper) -> bool:
    """Return whether the test runner has replaced the name. It adds a number to those of parallel tests."""
    name = str(wrapper.settings_dict["NAME"])
    if chosen := wrapper.settings_dict["TEST"]["NAME"]:
        stem, suffix = os.path.splitext(chosen) if wrapper.vendor == "sqlite" else (chosen, "")
        return re.fullmatch(rf"{re.escape(stem)}(_\d+)?{re.escape(suffix)}", name) is not None
    return bool(wrapper.is_in_memory_db()) if wrapper.vendor == "sqlite" else name.startswith(TEST_PREFIX)


@contextlib.contextmanager
def _sqlite_database(wrapper: Wrapper) -> Iterator[Database]:
    wrapper.close()  # only new connections are intercepted
    with sqlite_database(wrapper.settings_dict["NAME"]) as database, _watching_connections():
        yield database


@contextlib.contextmanager
def _postgres_database(wrapper: Wrapper) -> Iterator[Database]:
    # The driver knows best where it has connected: it also reads the environment, the service file and .pgpass.
    connection = wrapper.connection
    info = connection.info
    given = info.dsn_parameters if hasattr(info, "dsn_parameters") else info.get_parameters()
    tls = {name: given[name] for name in TLS_SETTINGS if given.get(name)}
    # With hostaddr, the host is only a name for authentication, and may resolve to another server.
    host = wrapper.settings_dict["OPTIONS"].get("hostaddr") or os.environ.get("PGHOSTADDR") or info.host
    upstream = ServerAddress(host, info.port, **tls)
    password = info.password or ""
    add_secret(password)
    role = wrapper.settings_dict["OPTIONS"].get("assume_role")
    parameters = wrapper.get_connection_params() | {"host": info.host, "port": info.port}
    connect = functools.partial(_connect, wrapper.Database, parameters, role)

    with (
        PostgresProxy(upstream) as proxy,
        owning(OwnPostgres.behind(proxy, info.dbname)),
        _redirected(wrapper, proxy.address, password),
        _watching_connections(),
    ):
        yield PostgresDatabase(proxy, connect)


def _connect(driver: Any, parameters: Mapping[str, Any], role: str | None) -> Any:
    connection = driver.connect(**parameters)
    connection.autocommit = True
    if role:
        with connection.cursor() as cursor:
            cursor.execute(f"SET ROLE {identifier(role)}")
    return connection


@contextlib.contextmanager
def _redirected(wrapper: Wrapper, address: ServerAddress, password: str) -> Iterator[None]:
    """Make new connections go to the proxy. The wrappers of all threads share one dictionary of settings."""
    settings = wrapper.settings_dict
    original = {name: settings[name] for name in ("HOST", "PORT", "PASSWORD", "OPTIONS")}
    options = {name: value for name, value in settings["OPTIONS"].items() if name not in _ADDRESS_OPTIONS}
    if "PGHOSTADDR" in os.environ or "service" in options:
        options["hostaddr"] = ""  # libpq would prefer it to the host
    _disconnect(wrapper)
    try:
        settings.update(HOST=address.host, PORT=address.port, PASSWORD=password, OPTIONS=options)
        yield
    finally:
        settings.update(original)
        _disconnect(wrapper)


def _disconnect(wrapper: Wrapper) -> None:
    wrapper.close()
    if wrapper.settings_dict["OPTIONS"].get("pool"):
        wrapper.close_pool()


@contextlib.contextmanager
def _watching_connections() -> Iterator[None]:
    """Refuse new connections to other databases. In the end, close those that any thread has opened meanwhile."""
    opened: set[Wrapper] = set()
    refusals: list[ConfigError] = []
    wrapper_class = _django("db.backends.base.base").BaseDatabaseWrapper
    real_connect = wrapper_class.connect

    # Django's signal would come too late: the sandbox would refuse first, with a remedy that does not help here.
    def connect(wrapper: Wrapper) -> None:
        if wrapper.alias != ALIAS:
            refusal = ConfigError(f"race controls only the database {ALIAS!r}, but {wrapper.alias!r} is used, too")
            refusals.append(refusal)
            raise refusal
        opened.add(wrapper)
        real_connect(wrapper)

    try:
        with patched(wrapper_class, "connect", connect):
            yield
    finally:
        for wrapper in opened:
            _close_for_other_thread(wrapper)
        if refusals:  # an actor may have caught it, and whatever else the race has found is a consequence
            raise refusals[0] from None


def _close_for_other_thread(wrapper: Wrapper) -> None:
    wrapper.inc_thread_sharing()
    try:
        wrapper.close()
    finally:
        wrapper.dec_thread_sharing()

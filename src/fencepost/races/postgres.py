"""``fencepost.postgres()``: a new database behind a proxy. It changes neither the environment nor any driver."""

import contextlib
import functools
import os
from collections.abc import Iterator
from dataclasses import replace

from fencepost.base.errors import ConfigError
from fencepost.base.text import redact
from fencepost.postgres_proxy.address import url_with_address
from fencepost.postgres_proxy.proxy import PostgresProxy
from fencepost.races.current import using
from fencepost.races.ownership import OwnPostgres, owning
from fencepost.storage.postgres.connection import QueryFailed
from fencepost.storage.postgres.database import PostgresDatabase
from fencepost.storage.postgres.server import EMPTY_TEMPLATE, Databases, Server, choose_server, named_server


@contextlib.contextmanager
def postgres(server: str | None = None) -> Iterator[str]:
    """Create an empty PostgreSQL database for ``race``, and yield its URL. It is dropped at the end of the context.

    Use it as ``with fencepost.postgres() as url``. The URL has a role that owns this database, and is no superuser.

    Args:
        server: The URL of a server. No existing database is changed, not even the one in that URL. The default is
            ``$FENCEPOST_DATABASE``, or else a temporary server, which starts once in each process.
    """
    chosen = choose_server(server)
    with _new_database(chosen) as name, PostgresProxy(chosen.login.address, tcp=True) as proxy:
        url = url_with_address(replace(chosen.login.url, database=name).text, proxy.address)
        database = PostgresDatabase(proxy, functools.partial(chosen.connect, name))
        with using(database), owning(OwnPostgres.behind(proxy, name, None if chosen.is_temporary else chosen.role)):
            # Some code accepts only a plain str, and the password of a temporary server is worth nothing.
            yield url if named_server(server) is None else _SecretURL(url)


class _SecretURL(str):
    """Hides the password from pytest, which prints the arguments of each function in a traceback."""

    __slots__ = ()

    def __repr__(self) -> str:
        return repr(redact(str(self)))


@contextlib.contextmanager
def _new_database(server: Server) -> Iterator[str]:
    with _reporting_failure(f"cannot connect to PostgreSQL at {server.address}"):
        server.require_available()
    databases = Databases(server)
    name = server.run_name
    owner = os.getpid()
    try:
        with _reporting_failure(f"cannot create a database at {server.address}"):
            databases.create(name, template=EMPTY_TEMPLATE)
        with contextlib.closing(server.connect(name)) as connection:
            databases.require_ours(connection, name)
        yield name
    finally:
        if os.getpid() == owner:  # a fork that calls sys.exit gets here, too
            with _reporting_failure(f"cannot drop the database {name} at {server.address}"):
                databases.drop_all()


@contextlib.contextmanager
def _reporting_failure(complaint: str) -> Iterator[None]:
    try:
        yield
    except QueryFailed as error:
        raise ConfigError(f"{complaint}: {error}") from None

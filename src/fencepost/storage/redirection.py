"""Writes the Python statements that keep a reproducer away from the user's own databases.

During a check, ``guard.environment`` *hides* each server that is not the storage under test: it replaces the host in
``DATABASE_URL``, ``REDIS_URL`` or ``PGHOST`` by a stand-in that never resolves. A user runs the reproducer without the
guard, where these variables may name real servers again. So the reproducer must overwrite the same variables.
"""

import os
import sys

from fencepost.sandbox.endpoints import Endpoint
from fencepost.storage.guard.addresses import ServerKind
from fencepost.storage.guard.environment import OVERRIDES_OF_HOST, URL_VARIABLES, is_stand_in, original_endpoint

UNREACHABLE_HOST = "unreachable.invalid"  # RFC 2606 reserves this domain, so the name never resolves

FORGET_OVERRIDES_OF_HOST = tuple(f"os.environ.pop({name!r}, None)" for name in OVERRIDES_OF_HOST)
"""The statements that unset the variables with which libpq would connect to another host than the given one."""

_POSTGRES_DRIVERS = ("asyncpg", "pg8000", "psycopg", "psycopg2")
_LIBPQ_SETTINGS = ("PGDATABASE", "PGPASSWORD", "PGPORT", "PGUSER")


def hiding_other_servers(storage: ServerKind | None) -> tuple[str, ...]:
    """Return the statements that overwrite the variables of the hidden servers.

    ``storage`` is the kind of server under test, or None for files. The caller sets the variables for that server.
    The guard must be installed, because its stand-ins in ``os.environ`` show which servers are hidden.
    """
    lines = []
    for kind, name in URL_VARIABLES.items():
        if kind is not storage and (replacement := _replacement(os.environ.get(name, ""))):
            lines.append(f"os.environ[{name!r}] = {replacement}")
    if storage is not ServerKind.POSTGRES and _may_use_hidden_postgres():
        lines += [*FORGET_OVERRIDES_OF_HOST, f"os.environ['PGHOST'] = {UNREACHABLE_HOST!r}"]
    return tuple(lines)


def _replacement(url: str) -> str | None:
    """Return a Python expression for a harmless URL in place of ``url``, or None if the guard has not hidden ``url``.

    The new URL names a temporary SQLite file or an unreachable host. The scheme stays, since it may select a driver.
    """
    scheme, _, rest = url.partition("://")
    if scheme.startswith("sqlite") and rest and ":memory:" not in rest:
        return f"{scheme + ':///'!r} + tempfile.mkdtemp() + '/other.db'"
    server, _, database = rest.partition("/")
    if is_stand_in(server.rpartition("@")[2].partition(":")[0]):
        return repr(f"{scheme}://{UNREACHABLE_HOST}/{database}")
    return None


def _may_use_hidden_postgres() -> bool:
    """Return whether the guard has hidden ``PGHOST``, and the code under test shows a sign of using PostgreSQL.

    The guard sets a stand-in even if ``PGHOST`` was unset, because libpq then connects to a local server. Repeating
    that step would clutter every reproducer, so one of these signs is required: the original host is not localhost,
    another variable of libpq is set, or a PostgreSQL driver has been imported.
    """
    host = os.environ.get("PGHOST", "")
    if not is_stand_in(host):
        return False
    is_configured = original_endpoint(Endpoint(host)).host != "localhost" or any(map(os.environ.get, _LIBPQ_SETTINGS))
    return is_configured or any(driver in sys.modules for driver in _POSTGRES_DRIVERS)

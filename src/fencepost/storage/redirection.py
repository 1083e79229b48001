"""The statements with which a reproducer repeats what ``guard.environment`` did to the variables of the check."""

import os
import sys

from fencepost.storage.guard.addresses import Endpoint, ServerKind
from fencepost.storage.guard.environment import OVERRIDES_OF_HOST, URL_VARIABLES, is_stand_in, original_endpoint

UNREACHABLE_HOST = "unreachable.invalid"  # RFC 2606 reserves this domain, so the name never resolves

FORGET_OVERRIDES_OF_HOST = tuple(f"os.environ.pop({name!r}, None)" for name in OVERRIDES_OF_HOST)

_POSTGRES_DRIVERS = ("asyncpg", "pg8000", "psycopg", "psycopg2")
_LIBPQ_SETTINGS = ("PGDATABASE", "PGPASSWORD", "PGPORT", "PGUSER")


def hiding_other_servers(storage: ServerKind | None) -> tuple[str, ...]:
    """Return statements that replace the variables which the storage does not set. Call this under the guard."""
    lines = []
    for kind, name in URL_VARIABLES.items():
        if kind is not storage and (replacement := _replacement(os.environ.get(name, ""))):
            lines.append(f"os.environ[{name!r}] = {replacement}")
    if storage is not ServerKind.POSTGRES and _may_use_hidden_postgres():
        lines += [*FORGET_OVERRIDES_OF_HOST, f"os.environ['PGHOST'] = {UNREACHABLE_HOST!r}"]
    return tuple(lines)


def _replacement(url: str) -> str | None:
    """Return an expression for a harmless URL with the same scheme, or None if the guard has left this one alone."""
    scheme, _, rest = url.partition("://")
    if scheme.startswith("sqlite") and rest and ":memory:" not in rest:
        return f"{scheme + ':///'!r} + tempfile.mkdtemp() + '/other.db'"
    server, _, database = rest.partition("/")
    if is_stand_in(server.rpartition("@")[2].partition(":")[0]):
        return repr(f"{scheme}://{UNREACHABLE_HOST}/{database}")
    return None


def _may_use_hidden_postgres() -> bool:
    """The guard replaces ``PGHOST`` even if it is unset. Without a sign of PostgreSQL, that would only be clutter."""
    host = os.environ.get("PGHOST", "")
    if not is_stand_in(host):
        return False
    is_configured = original_endpoint(Endpoint(host)).host != "localhost" or any(map(os.environ.get, _LIBPQ_SETTINGS))
    return is_configured or any(driver in sys.modules for driver in _POSTGRES_DRIVERS)

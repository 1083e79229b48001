"""What ``ALTER DATABASE ... SET`` and ``ALTER ROLE ... IN DATABASE ... SET`` have set in a database of the gate.

The server keeps these settings outside of the database, so a copy lacks them. They are meant for the code under test,
and must not affect Fencepost's own sessions.
"""

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

import psycopg

ALL_ROLES = ""
LOCK_TIMEOUT = "lock_timeout"

_OF_THIS_DATABASE = "setdatabase = (SELECT oid FROM pg_database WHERE datname = current_database())"
_READ = f"""
SELECT CASE setrole WHEN 0 THEN '' ELSE pg_get_userbyid(setrole)::text END, unnest(setconfig)
FROM pg_db_role_setting WHERE {_OF_THIS_DATABASE}"""  # noqa: S608 - a constant
_DELETE = f"DELETE FROM pg_db_role_setting WHERE {_OF_THIS_DATABASE}"  # noqa: S608 - a constant
# A role that has since been dropped is left out.
_INSERT = """
INSERT INTO pg_db_role_setting (setdatabase, setrole, setconfig)
SELECT d.oid, coalesce(r.oid, 0), array_agg(name || '=' || value)
FROM unnest(%s::text[], %s::text[], %s::text[]) AS settings (role, name, value)
JOIN pg_database d ON datname = current_database() LEFT JOIN pg_roles r ON rolname = role
WHERE role = '' OR r.oid IS NOT NULL GROUP BY d.oid, r.oid"""


class Setting(NamedTuple):
    """A default for new sessions. One for a role takes precedence over one for ``ALL_ROLES``."""

    role: str
    name: str
    value: str


Settings = tuple[Setting, ...]
"""All settings of one database, sorted."""


def read_settings(connection: psycopg.Connection[Any]) -> Settings:
    """Return the settings of the connection's database."""
    return tuple(sorted(Setting(role, *text.split("=", 1)) for role, text in connection.execute(_READ)))


def write_settings(connection: psycopg.Connection[Any], settings: Settings) -> None:
    """Give the connection's database exactly these settings. Usually it has them already.

    This writes the catalog, since ALTER cannot repeat each stored value: it would quote a list, such as search_path.
    """
    if read_settings(connection) == settings:
        return
    with connection.transaction():
        connection.execute(_DELETE)
        if settings:
            connection.execute(_INSERT, [list(column) for column in zip(*settings, strict=True)])


def without_lock_timeout(settings: Iterable[Setting]) -> Settings:
    return tuple(setting for setting in settings if setting.name != LOCK_TIMEOUT)


def with_lock_timeout(settings: Iterable[Setting], timeout_ms: int) -> Settings:
    """Return settings under which each role waits this long for a lock, or forever with 0."""
    return tuple(sorted([*without_lock_timeout(settings), Setting(ALL_ROLES, LOCK_TIMEOUT, str(timeout_ms))]))


def read_defaults(connection: psycopg.Connection[Any]) -> Mapping[str, str]:
    """Return the value of each parameter that a session can set."""
    return dict(connection.execute("SELECT name, setting FROM pg_settings WHERE context IN ('user', 'superuser')"))


def ignore_settings(connection: psycopg.Connection[Any], defaults: Mapping[str, str]) -> None:
    """Undo what the settings of its database have done to a new session, which then waits forever for a lock."""
    connection.execute("SET statement_timeout = 0; SET lock_timeout = 0; SET ROLE NONE")  # pg_settings lacks the role
    for setting in without_lock_timeout(read_settings(connection)):
        if setting.name in defaults:
            connection.execute("SELECT set_config(%s, %s, false)", [setting.name, defaults[setting.name]])

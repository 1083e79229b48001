"""Reproducer tools that use a PostgreSQL connection of their own: to lock tables, change settings or list sessions.

Every reproducer on PostgreSQL imports this module, but needs psycopg only if it calls one of these tools.
"""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import psycopg

LOCK_TIMEOUT_MS = 1000

EXPECT_ONE_ROW = "UPDATE pg_class SET reltuples = 1, relpages = 1 WHERE reltuples < 0 AND oid >= 16384"
"""Sets the planner's statistics as ANALYZE would if each of the user's tables had one row.

Object ids below 16384 belong to PostgreSQL itself.
"""

# The settings of the database are meant for the code under test. These would end the session, or take its privileges.
_IGNORE_SETTINGS = """SET statement_timeout = 0; SET ROLE NONE; SET default_transaction_read_only = off;
SELECT set_config(name, '0', false) FROM pg_settings
WHERE name IN ('idle_in_transaction_session_timeout', 'idle_session_timeout', 'transaction_timeout')"""


def own_connection(address: str, *, autocommit: bool = False, **options: Any) -> psycopg.Connection[Any]:
    """Connect in UTF-8. The default is the encoding of the database, and for SQL_ASCII, psycopg would return bytes."""
    import psycopg  # noqa: PLC0415 - the code under test may use another driver

    connection = psycopg.connect(address, client_encoding="UTF8", autocommit=True, **options)
    connection.execute(_IGNORE_SETTINGS)
    connection.autocommit = autocommit
    return connection


def while_read(mode: str = "ACCESS SHARE", *, address: str) -> psycopg.Connection[Any]:
    """Lock all tables in this mode from another connection. Use the result as a context, which releases the locks."""
    connection = own_connection(address)
    lock_all_tables(connection, f"{mode} MODE")
    return connection


def limit_lock_waits(address: str) -> None:
    """Make new connections to this database give up on a lock after a second. By default, they wait forever."""
    from psycopg import sql  # noqa: PLC0415 - the code under test may use another driver

    with own_connection(address, autocommit=True) as connection:
        name = sql.Identifier(connection.info.dbname)
        connection.execute(sql.SQL("ALTER DATABASE {} SET lock_timeout = {}").format(name, LOCK_TIMEOUT_MS))
        roles = connection.execute(  # a setting for a role would take precedence
            """SELECT rolname FROM pg_db_role_setting JOIN pg_roles r ON r.oid = setrole
            JOIN pg_database d ON d.oid = setdatabase WHERE datname = current_database()"""
        )
        reset = sql.SQL("ALTER ROLE {} IN DATABASE {} RESET lock_timeout")
        for (role,) in roles.fetchall():
            connection.execute(reset.format(sql.Identifier(role), name))


def plan_for_small_tables(address: str) -> None:
    """Make the query planner expect one row in each table, as it does after ANALYZE of nearly empty tables."""
    with own_connection(address, autocommit=True) as connection:
        connection.execute(EXPECT_ONE_ROW)


def other_sessions(address: str) -> list[tuple[str, str]]:
    """Return the state and the last statement of each session in this database."""
    with own_connection(address) as connection:
        return connection.execute(
            "SELECT state, query FROM pg_stat_activity"
            " WHERE datname = current_database() AND pid <> pg_backend_pid() AND backend_type = 'client backend'"
        ).fetchall()


def relation_names(connection: psycopg.Connection[Any], relkind: str) -> list[str]:
    """Return the quoted names of the user's tables (``r``), sequences (``S``) or materialized views (``m``)."""
    rows = connection.execute(  # PostgreSQL's own objects have OIDs below 16384
        """SELECT format('%%I.%%I', nspname, relname) FROM pg_class JOIN pg_namespace ON relnamespace = pg_namespace.oid
        WHERE pg_class.oid >= 16384 AND relkind = %s AND relpersistence <> 't' AND relispopulated ORDER BY 1""",
        [relkind],
    )
    return [name for (name,) in rows]


def lock_all_tables(connection: psycopg.Connection[Any], mode: str) -> None:
    """Lock all tables until the transaction ends. ``mode`` is the SQL after ``IN``, such as "EXCLUSIVE MODE NOWAIT"."""
    if tables := relation_names(connection, "r"):
        connection.execute(f"LOCK {', '.join(tables)} IN {mode}")

"""Makes sure, before any actor runs, that the rows of a database can be restored."""

from collections.abc import Mapping

from fencepost.base.errors import ConfigError
from fencepost.base.text import listed, one_line
from fencepost.storage.postgres.catalog import USER_SCHEMAS
from fencepost.storage.postgres.client import INSUFFICIENT_PRIVILEGE, Client, QueryFailed
from fencepost.storage.postgres.rows import DEFER_CONSTRAINTS, DISABLE_TRIGGERS, SavedRows
from fencepost.storage.sql.catalog import Table

# ruff: noqa: S608 - the queries are built from constants

# The triggers and rules that fire when rows are deleted or inserted, and when they do: in ordinary sessions (O), in
# replicas (R) or always (A). A foreign key does not matter if it only checks, and can be deferred.
_REACTIONS = f"""
SELECT format('%s of table %I', reaction, relname), enabled::text
FROM (
  SELECT tgrelid, format('trigger %I', tgname), tgenabled FROM pg_trigger
  WHERE NOT tgisinternal AND tgtype & (4 | 8 | 32) <> 0  -- INSERT, DELETE or TRUNCATE
  UNION ALL
  SELECT ev_class, format('rule %I', rulename), ev_enabled FROM pg_rewrite WHERE ev_type IN ('3', '4')
  UNION ALL
  SELECT conrelid, format('foreign key %I', conname), 'O' FROM pg_constraint
  WHERE contype = 'f' AND NOT (condeferrable AND confdeltype = 'a')
) AS reactions (oid, reaction, enabled) JOIN pg_class USING (oid)
WHERE relkind IN ('r', 'p') AND relnamespace IN ({USER_SCHEMAS})
ORDER BY 1"""

# Such as spatial_ref_sys of PostGIS, which belongs to the superuser.
_READ_ONLY_TABLES_OF_EXTENSIONS = """
SELECT nspname, relname
FROM pg_depend JOIN pg_class c ON classid = 'pg_class'::regclass AND objid = c.oid
JOIN pg_namespace n ON n.oid = relnamespace
WHERE deptype = 'e' AND relkind = 'r' AND NOT has_table_privilege(c.oid, 'INSERT, UPDATE, DELETE, TRUNCATE')"""


def restorable_rows(client: Client, tables: Mapping[str, Table]) -> SavedRows:
    """Save the rows of all tables. Raise ``ConfigError`` or ``QueryFailed`` if they could not be put back."""
    rows = SavedRows(client, tables, _preamble(client))
    read_only = set(client.query(_READ_ONLY_TABLES_OF_EXTENSIONS))
    writable = [key for key, table in tables.items() if (table.schema, table.name) not in read_only]
    if damaged := rows.rehearse(writable):
        raise ConfigError(
            f"cannot restore the table {one_line(listed(damaged))}: its values change when they are written as text"
        )
    return rows


def _preamble(client: Client) -> str:
    """Return the statement after which rows can be replaced without any side effect."""
    reactions = client.query(_REACTIONS)
    if _can_disable_triggers(client):
        if names := [name for name, enabled in reactions if enabled in ("R", "A")]:
            raise ConfigError(
                f"cannot restore rows without firing the {one_line(names[0])}, which is enabled with REPLICA or ALWAYS;"
                " enable it without that keyword in the test database"
            )
        return DISABLE_TRIGGERS
    if names := [name for name, enabled in reactions if enabled in ("O", "A")]:
        raise ConfigError(
            f"restoring rows requires the privilege to disable the {one_line(names[0])}; connect as a superuser,"
            " or let one run GRANT SET ON PARAMETER session_replication_role TO your user"
        )
    return DEFER_CONSTRAINTS


def _can_disable_triggers(client: Client) -> bool:
    try:
        client.query(f"BEGIN; {DISABLE_TRIGGERS}; ROLLBACK")
    except QueryFailed as error:
        if error.sqlstate != INSUFFICIENT_PRIVILEGE:
            raise
        return False
    return True

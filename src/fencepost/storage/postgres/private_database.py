"""A database that only Fencepost and its actors use, through a proxy that nobody else can reach.

It serves many short races, so it keeps what they have in common: Fencepost's own connection, the server processes of
the actors, and the knowledge of which rows can be restored. The rows are still read for each seed.
"""

from collections.abc import Collection, Mapping
from contextlib import AbstractContextManager

from fencepost.postgres_proxy.pool import SessionPool
from fencepost.postgres_proxy.proxy import PostgresProxy
from fencepost.storage.database import Contents
from fencepost.storage.postgres.catalog import USER_SCHEMAS
from fencepost.storage.postgres.connection import Client, Connect, Query, literal
from fencepost.storage.postgres.database import PostgresSeed, seeding
from fencepost.storage.postgres.row_text import DISABLE_TRIGGERS
from fencepost.storage.postgres.saved_rows import SETTINGS, SavedRows, restorable_rows
from fencepost.storage.sql.catalog import Catalog, Table
from fencepost.storage.sql.quoting import identifier

# ruff: noqa: S608 - all names are quoted

MAX_TABLES_READ_BLINDLY = 8
"""If more are to be read, it pays to ask first which of them have never had a row."""

_PAGES = f"""
SELECT nspname::text, relname::text, pg_relation_size(c.oid) / current_setting('block_size')::int
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind = 'r' AND n.oid IN ({USER_SCHEMAS})"""


class PrivateDatabase:
    """Implements ``Database``, like ``PostgresDatabase`` with ``commits_rows_at_once``. The user is a superuser."""

    def __init__(self, proxy: PostgresProxy, connect: Connect) -> None:
        self._proxy = proxy
        self._client = Client(connect, SETTINGS)
        self._pool = SessionPool()
        self._restorable: set[int] = set()
        """The hashes of the tables, with their rows, that have been seen to come back as they were."""

    def seed(self, catalog: Catalog | None = None) -> AbstractContextManager[PostgresSeed]:
        """See ``Database.seed``. An owner who knows the current catalog may pass it."""
        return seeding(lambda: self._new_seed(catalog))

    def disconnect(self) -> None:
        """End the idle sessions, so that the next ones get the current defaults. The database remains usable."""
        self._pool.clear()
        self._client.close()

    def _new_seed(self, catalog: Catalog | None) -> PostgresSeed:
        return PostgresSeed(
            self._proxy, self._client, self._save_rows, commits_rows_at_once=True, pool=self._pool, catalog=catalog
        )

    def _save_rows(self, client: Client, tables: Mapping[str, Table]) -> SavedRows:
        rows = _PrivateRows(client, tables)
        hashes = {key: hash((table, *rows.contents[key])) for key, table in tables.items()}
        if unproven := {key: table for key, table in tables.items() if hashes[key] not in self._restorable}:
            restorable_rows(client, unproven)  # for its rehearsal, which is slow and leaves dead rows
            self._restorable.update(hashes.values())
        rows.forget_target_pages(tables)
        return rows


class _PrivateRows(SavedRows):
    def __init__(self, client: Client, tables: Mapping[str, Table]) -> None:
        self._query = client.query
        self._names_by_key = {key: (table.schema, table.name) for key, table in tables.items()}
        super().__init__(client, tables, DISABLE_TRIGGERS)

    def read(self, keys: Collection[str]) -> Contents:
        if len(keys) <= MAX_TABLES_READ_BLINDLY:
            return super().read(keys)
        pages = page_counts(self._query)
        found = super().read([key for key in keys if pages.get(self._names_by_key[key]) != 0])
        return {key: found.get(key, []) for key in keys}

    def replace(self, contents: Contents) -> None:
        super().replace(contents)
        self.forget_target_pages(contents)

    def forget_target_pages(self, keys: Collection[str]) -> None:
        """Make each server process insert at the end of these tables, as a new one does.

        A process goes on with the page into which it has last inserted. If the rows have since been put on a later
        page, its new rows would precede them. It forgets that page when the table's row in ``pg_class`` is updated,
        which even a redundant GRANT does.
        """
        if not keys:
            return
        names = ", ".join(literal(identifier(*self._names_by_key[key])) for key in keys)
        is_long = "pg_relation_size(name) > current_setting('block_size')::int"
        if long := self._query(f"SELECT name FROM unnest(ARRAY[{names}]) AS name WHERE {is_long}"):
            self._query(f"GRANT SELECT ON {', '.join(name for (name,) in long)} TO CURRENT_USER")


def page_counts(query: Query) -> dict[tuple[str, str], int]:
    """Return how many pages the tables have, by their schemas and names. Dead rows count, too."""
    return {(schema, name): pages for schema, name, pages in query(_PAGES)}

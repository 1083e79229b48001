"""The databases in which requests are replayed. Each examiner has its own, made from a template that all share."""

import contextlib
import fcntl
import functools
import hashlib
import os
import pickle
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

from fencepost.backends.postgres.client import Client, QueryFailed, identifier, literal
from fencepost.backends.postgres.database import PostgresDatabase
from fencepost.backends.postgres.rows import DISABLE_TRIGGERS, SETTINGS
from fencepost.program.postgres_proxy import PostgresProxy
from fencepost.races.servers import Server
from fencepost.storage.postgres.databases import EMPTY_TEMPLATE, Databases
from fencepost.web.orms.base import Address
from fencepost.web.records import NotExamined, Snapshot, TableRows, Value

# ruff: noqa: S608 - all names and values are quoted

CreateTables = Callable[[Address], list[str]]
"""Creates the tables at this address, and returns the caveats."""

_COLUMNS = """
SELECT relname::text, attname::text, atttypid = 'interval'::regtype,
       pg_get_serial_sequence(c.oid::regclass::text, attname)
FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
WHERE relkind IN ('r', 'p') AND NOT relispartition AND relnamespace = 'public'::regnamespace
  AND attnum > 0 AND NOT attisdropped AND attgenerated = ''"""


class Copies:
    """One for each schema that the tests use. ``directory`` is shared by all examiners."""

    def __init__(self, server: Server, directory: Path) -> None:
        self._server = server
        self._directory = directory
        self._databases = Databases(server)
        self._copies: dict[str, Copy] = {}
        self._stack = contextlib.ExitStack()

    def close(self) -> None:
        self._stack.close()

    def copy_for(self, snapshot: Snapshot, create_tables: CreateTables) -> "Copy":
        """Return a database with the tables of the snapshot. Its rows are whatever was last loaded."""
        schema = sorted((name, sorted(table.columns)) for name, table in snapshot.tables.items())
        key = hashlib.blake2b(repr(schema).encode(), digest_size=6).hexdigest()
        if key not in self._copies:
            template = f"{self._server.run_name}_{key}"
            caveats = self._provide_template(template, create_tables)
            name = f"{template}_{os.getpid()}"
            self._databases.create(name, template=template)
            self._copies[key] = self._stack.enter_context(self._open(name, caveats))
        return self._copies[key]

    def _provide_template(self, name: str, create_tables: CreateTables) -> list[str]:
        """The first examiner that needs the template creates it, and leaves the caveats for the others."""
        with (self._directory / name).open("a+b") as record:
            fcntl.flock(record, fcntl.LOCK_EX)
            record.seek(0)
            if content := record.read():
                return list(pickle.loads(content))  # noqa: S301 - the directory is private
            self._databases.create(name, template=EMPTY_TEMPLATE)
            with self._proxy() as proxy:
                caveats = create_tables(self._address(proxy, name))
            pickle.dump(caveats, record)
            return caveats

    @contextlib.contextmanager
    def _open(self, name: str, caveats: list[str]) -> Iterator["Copy"]:
        connect = functools.partial(self._server.connect, name)
        with self._proxy() as proxy, contextlib.closing(Client(connect, SETTINGS)) as client:
            client.query(f"ALTER DATABASE {identifier(name)} SET timezone = 'UTC'; SET timezone = 'UTC'")
            yield Copy(
                PostgresDatabase(proxy, connect, commits_rows_at_once=True), self._address(proxy, name), client, caveats
            )

    def _proxy(self) -> PostgresProxy:
        return PostgresProxy(self._server.address, directory=self._directory)

    def _address(self, proxy: PostgresProxy, name: str) -> Address:
        url = self._server.url
        host, port = proxy.address.host, proxy.address.port
        return Address(host=host, port=port, user=url.user, password=url.password, database=name)


class Copy:
    def __init__(self, database: PostgresDatabase, address: Address, client: Client, caveats: list[str]) -> None:
        self.database = database
        self.address = address
        self.caveats = caveats
        self._client = client
        self._columns: dict[str, set[str]] = {}
        self._intervals: set[tuple[str, str]] = set()
        self._sequences: dict[tuple[str, str], str] = {}
        for table, column, is_interval, sequence in client.query(_COLUMNS):
            self._columns.setdefault(table, set()).add(column)
            if is_interval:
                self._intervals.add((table, column))
            if sequence:
                self._sequences[table, column] = sequence
        self._loaded: dict[str, TableRows] = {}

    def load(self, tables: Mapping[str, TableRows]) -> None:
        """Replace all rows. Most tables are the same from one test to the next, and are left alone."""
        wanted = {name: tables.get(name, TableRows((), [])) for name in self._columns}
        changed = {name: table for name, table in wanted.items() if table != self._loaded.get(name)}
        statements = [statement for name, table in changed.items() for statement in self._replacement(name, table)]
        try:
            self._client.query("; ".join([DISABLE_TRIGGERS, *statements]))
        except QueryFailed as error:
            raise NotExamined(f"is tested with rows that PostgreSQL does not accept ({error})") from None
        self._loaded |= changed

    def query(self, sql: str) -> list[tuple[Any, ...]]:
        """Read what is committed, outside of any schedule."""
        return self._client.query(sql)

    def _replacement(self, name: str, table: TableRows) -> Iterator[str]:
        yield f"DELETE FROM {identifier(name)}"
        if not table.rows:
            return
        shared = {index: column for index, column in enumerate(table.columns) if column in self._columns[name]}
        rows = [", ".join(self._literal(name, column, row[at]) for at, column in shared.items()) for row in table.rows]
        yield (
            f"INSERT INTO {identifier(name)} ({', '.join(map(identifier, shared.values()))})"
            f" OVERRIDING SYSTEM VALUE VALUES ({'), ('.join(rows)})"
        )
        for column in shared.values():
            if sequence := self._sequences.get((name, column)):
                last = f"greatest(max({identifier(column)}), 1)"
                yield f"SELECT setval({literal(sequence)}, {last}) FROM {identifier(name)}"

    def _literal(self, table: str, column: str, value: Value) -> str:
        """PostgreSQL understands nearly all that SQLite stores."""
        if isinstance(value, bytes):
            return literal(f"\\x{value.hex()}")
        if isinstance(value, int) and (table, column) in self._intervals:
            return literal(f"{value} microseconds")
        return literal(None if value is None else str(value))

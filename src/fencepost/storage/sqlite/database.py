"""An SQLite database under ``fencepost.race``: its seed, and how it is put back between two executions."""

import contextlib
import os
import shlex
import shutil
import sqlite3
import tempfile
from collections.abc import Callable, Collection, Iterator
from functools import partial
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.host.signals import uninterrupted
from fencepost.schedules.executions import Inconclusive
from fencepost.storage.database import Contents, Database, Row, Seed, UncommittedSeed
from fencepost.storage.sql.analyzer import Analyzer
from fencepost.storage.sql.catalog import Catalog
from fencepost.storage.sql.quoting import identifier
from fencepost.storage.sqlite.backend import AnalyzedFile, SqliteBackend
from fencepost.storage.sqlite.catalog import read_catalog
from fencepost.storage.sqlite.interceptor import connect_unwatched
from fencepost.storage.sqlite.responses import is_busy_error
from fencepost.storage.sqlite.unseen import UnseenConnections

BACKUP_SUFFIX = ".fencepost-backup"


class SqliteDatabase(Database):
    def __init__(self, path: str, backend: SqliteBackend) -> None:
        self._path = path
        self._backend = backend

    @contextlib.contextmanager
    def seed(self) -> Iterator[Seed]:
        backup = _Backup(self._path)
        backup.require_absent()
        unseen = UnseenConnections(self._path)
        unseen.require_none_open()
        with contextlib.closing(connect_unwatched("")) as copy:  # in memory, or in a temporary file if it is large
            seed = _Seed(self._path, self._backend, copy, unseen)
            backup.create(partial(_copy_pages, copy))
            try:
                self._backend.analyzed = AnalyzedFile(self._path, seed.analyzer)
                with unseen.watching():
                    yield seed
            finally:
                with uninterrupted():
                    self._backend.analyzed = None
                    _restore_for_good(seed, backup)  # whatever has ended the race


class _Seed(Seed):
    """SQLite's backup copies whole pages in one transaction. So it is exact, and open connections take notice."""

    def __init__(self, path: str, backend: SqliteBackend, copy: sqlite3.Connection, unseen: UnseenConnections) -> None:
        self._path = path
        self._backend = backend
        self._copy = copy
        self._unseen = unseen
        with self._reading_seed() as connection:
            self._is_wal = _is_wal(connection)
            self._catalog = read_catalog(connection)
            self._contents = _read(connection, self._catalog, self._catalog.tables)
            _copy_pages(connection, copy)
        self.analyzer = Analyzer(self._catalog)

    @property
    def backend(self) -> SqliteBackend:
        return self._backend

    @property
    def catalog(self) -> Catalog:
        return self._catalog

    @property
    def contents(self) -> Contents:
        return self._contents

    @property
    def generated_ids(self) -> range:
        return range(0)  # a rowid follows the largest one in its table

    def drawn_ids(self) -> frozenset[int]:
        return frozenset()

    def read(self, tables: Collection[str]) -> Contents:
        self._unseen.require_none_used()
        self._backend.leftovers.release_locks()  # a transaction that was left open may keep readers out
        with self._connected() as connection:
            return _read(connection, self._catalog, tables)

    def restore(self, changed: Collection[str]) -> None:  # noqa: ARG002 - all pages are copied
        self.put_back()
        self.analyzer.trust_catalog()
        self._unseen.require_none_used()

    def put_back(self) -> None:
        self._backend.leftovers.release_locks()
        with self._connected() as connection:
            _copy_pages(self._copy, connection)
            if _is_wal(connection) != self._is_wal:  # an actor has changed that
                # No other connection may be open to leave WAL mode. If the actor's is, it has no reason to change it.
                with contextlib.suppress(sqlite3.OperationalError):
                    connection.execute(f"PRAGMA journal_mode = {'WAL' if self._is_wal else 'DELETE'}")
        self._backend.leftovers.reload_schemas()

    @contextlib.contextmanager
    def _reading_seed(self) -> Iterator[sqlite3.Connection]:
        if not Path(self._path).is_file():
            raise ConfigError(f"there is no database at {self._path}; create it and its tables before the race")
        try:
            with contextlib.closing(_connect(self._path)) as connection:
                connection.execute("BEGIN EXCLUSIVE")  # the locks that each restore will need
                connection.execute("ROLLBACK")
                yield connection
        except sqlite3.DatabaseError as error:
            if not is_busy_error(error):
                raise ConfigError(f"cannot use {self._path} as an SQLite database: {error}") from error
            raise UncommittedSeed(
                f"a connection holds a lock on {self._path}; commit, and close its cursors, before the race"
            ) from None

    @contextlib.contextmanager
    def _connected(self) -> Iterator[sqlite3.Connection]:
        """Connect only briefly: an idle connection would keep an actor from changing the journal mode."""
        try:
            with contextlib.closing(_connect(self._path)) as connection:
                yield connection
        except sqlite3.DatabaseError as error:
            advice = "; close the connection that holds the lock" if is_busy_error(error) else ""
            raise Inconclusive(f"cannot read or restore {self._path} after a schedule: {error}{advice}") from error


class _Backup:
    """A copy of the seed beside an SQLite file. The copy remains only if the race could not restore the file."""

    def __init__(self, database: str) -> None:
        self._database = database
        self._path = Path(database + BACKUP_SUFFIX)

    @property
    def advice(self) -> str:
        command = shlex.join(["sqlite3", self._database, f'.restore "{self._path}"'])
        return f"the rows from before the race are in {self._path}; get them back with `{command}`"

    def require_absent(self) -> None:
        if os.path.lexists(self._path):
            raise ConfigError(
                f"another race on {self._database} is still running, or has ended without restoring it: {self.advice}"
                " if you need them, and then delete the backup"
            )

    def create(self, fill: Callable[[sqlite3.Connection], None]) -> None:
        """The backup gets its name only when it is complete, so that nobody restores half of one."""
        try:
            with tempfile.TemporaryDirectory(prefix=".fencepost-", dir=self._path.parent) as directory:
                draft = Path(directory, "backup")
                with contextlib.closing(connect_unwatched(draft)) as connection:
                    fill(connection)
                shutil.copymode(self._database, draft)
                self.require_absent()
                draft.rename(self._path)
        except (OSError, sqlite3.DatabaseError) as error:
            raise ConfigError(f"cannot write the backup {self._path}: {error}; race on a copy elsewhere") from None

    def delete(self) -> None:
        self._path.unlink(missing_ok=True)


def _restore_for_good(seed: _Seed, backup: _Backup) -> None:
    try:
        seed.put_back()
    except Inconclusive as error:
        raise Inconclusive(f"{error}; {backup.advice}") from error.__cause__
    backup.delete()


def _connect(path: str) -> sqlite3.Connection:
    connection = connect_unwatched(path, timeout=0, isolation_level=None)
    connection.text_factory = lambda text: text.decode(errors="backslashreplace")
    return connection


def _is_wal(connection: sqlite3.Connection) -> bool:
    return bool(connection.execute("PRAGMA journal_mode").fetchone() == ("wal",))


def _copy_pages(source: sqlite3.Connection, target: sqlite3.Connection) -> None:
    def give_up_if_busy(status: int, _remaining: int, _total: int) -> None:
        if status in (sqlite3.SQLITE_BUSY, sqlite3.SQLITE_LOCKED):  # or `backup` would try again forever
            error = sqlite3.OperationalError("database is locked")
            error.sqlite_errorcode = sqlite3.SQLITE_BUSY
            raise error

    target.execute("PRAGMA synchronous = OFF")
    source.backup(target, progress=give_up_if_busy)


def _read(connection: sqlite3.Connection, catalog: Catalog, tables: Collection[str]) -> Contents:
    contents: Contents = {}
    for name in tables:
        columns = ", ".join(identifier(name, column) for column in catalog.tables[name].stored_columns)
        rows = connection.execute(f"SELECT {columns} FROM {identifier(name)} NOT INDEXED")  # noqa: S608 - quoted
        contents[name] = [_as_text(row) for row in rows]
    return contents


def _as_text(row: tuple[object, ...]) -> Row:
    return tuple(None if value is None else str(value) for value in row)

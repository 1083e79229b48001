"""The file storage restores, locks and reads a directory from the outside."""

import os
import sqlite3
from contextlib import closing

import pytest

from fencepost.base.errors import ConfigError
from fencepost.storage.base import MAX_STORAGE_BYTES, LockUnavailable, ServerStorage
from fencepost.storage.busy import is_busy
from fencepost.storage.files.storage import FileStorage
from fencepost.storage.interception.instruments import Instruments
from fencepost.storage.resources import Resources
from fencepost.storage.rows import StoredRow
from fencepost.storage.sqlite.files import IntegrityChecker


@pytest.fixture
def storage():
    with Resources() as resources:
        yield FileStorage(Instruments(), resources)


@pytest.fixture
def connection(storage, tmp_path):
    """A connection to a database with one empty table."""
    with closing(sqlite3.connect(storage.address(tmp_path), isolation_level=None, timeout=0)) as connection:
        connection.execute("CREATE TABLE jobs (name)")
        yield connection


def test_files_are_not_a_server(storage):
    assert not isinstance(storage, ServerStorage)


def test_a_restored_tree_has_its_links_permissions_and_times(storage, tmp_path):
    (tmp_path / "directory").mkdir()
    (tmp_path / "directory/file").write_text("content")
    (tmp_path / "hard").hardlink_to(tmp_path / "directory/file")
    (tmp_path / "soft").symlink_to("directory/file")
    (tmp_path / "directory").chmod(0o500)
    os.utime(tmp_path / "directory", (1, 1))
    snapshot = storage.snapshot(tmp_path)
    (tmp_path / "later").touch()

    storage.restore(tmp_path, snapshot)

    assert sorted(os.listdir(tmp_path)) == ["directory", "hard", "soft"]
    assert (tmp_path / "soft").read_text() == "content"
    assert (tmp_path / "soft").is_symlink()
    assert (tmp_path / "hard").samefile(tmp_path / "directory/file")
    assert (tmp_path / "directory").stat().st_mode & 0o777 == 0o500
    assert (tmp_path / "directory").stat().st_mtime == 1


def test_the_initial_state_is_an_empty_directory(storage, tmp_path):
    (tmp_path / "file").touch()
    storage.restore(tmp_path, None)
    assert os.listdir(tmp_path) == []


def test_a_storage_that_is_too_large_is_refused(storage, tmp_path):
    with open(tmp_path / "sparse", "wb") as file:
        file.truncate(MAX_STORAGE_BYTES + 1)
    with pytest.raises(ConfigError, match="more than the limit of 32 MiB"):
        storage.snapshot(tmp_path)


@pytest.mark.parametrize(
    ("journal_mode", "statement", "error"),
    [
        ("DELETE", "BEGIN IMMEDIATE", "unavailable"),
        ("DELETE", "PRAGMA journal_mode = WAL", "the journal mode has changed"),
        ("WAL", "BEGIN IMMEDIATE", "in use"),
        ("WAL", "BEGIN", "in use"),
    ],
)
def test_a_database_is_restored_under_an_idle_connection_only(journal_mode, statement, error, storage, tmp_path):
    with closing(sqlite3.connect(tmp_path / "jobs.db")) as first:
        first.executescript(f"PRAGMA journal_mode = {journal_mode}; CREATE TABLE jobs (name)")
    empty = storage.snapshot(tmp_path)
    with closing(sqlite3.connect(tmp_path / "jobs.db", isolation_level=None)) as connection:
        connection.executescript("INSERT INTO jobs VALUES ('a'); CREATE TABLE more (name)")
        storage.restore(tmp_path, empty, in_use=True)
        connection.execute(statement)
        assert connection.execute("SELECT * FROM jobs").fetchall() == []
        assert connection.execute("SELECT name FROM sqlite_master").fetchall() == [("jobs",)]

        with pytest.raises(OSError, match=error):
            storage.restore(tmp_path, empty, in_use=True)


def test_the_logical_content_ignores_changes_that_were_undone(storage, connection, tmp_path):
    empty = storage.logical_content(storage.snapshot(tmp_path))
    connection.execute("INSERT INTO jobs VALUES ('a')")
    assert storage.logical_content(storage.snapshot(tmp_path)) != empty
    connection.execute("DELETE FROM jobs")
    assert storage.logical_content(storage.snapshot(tmp_path)) == empty


@pytest.mark.parametrize(
    "script", ["PRAGMA user_version = 7", "PRAGMA application_id = 7", "UPDATE jobs SET rowid = 7", "DROP TABLE jobs"]
)
def test_the_logical_content_has_everything_that_a_query_can_read(script, storage, connection, tmp_path):
    connection.execute("INSERT INTO jobs VALUES ('a')")
    before = storage.logical_content(storage.snapshot(tmp_path))
    connection.executescript(script)
    assert storage.logical_content(storage.snapshot(tmp_path)) != before


def test_each_changed_part_can_be_undone_on_its_own(storage, connection, tmp_path):
    connection.executescript(
        "CREATE TABLE log (name PRIMARY KEY);"
        "CREATE TRIGGER logged AFTER INSERT ON jobs BEGIN INSERT INTO log VALUES (new.name); END;"
        "INSERT INTO jobs VALUES ('a')"
    )
    (tmp_path / "directory").mkdir()
    (tmp_path / "directory" / "old").write_text("old")
    before = storage.snapshot(tmp_path)
    connection.executescript("INSERT INTO jobs VALUES ('b'); PRAGMA user_version = 7")
    (tmp_path / "directory" / "old").rename(tmp_path / "new")
    after = storage.snapshot(tmp_path)

    old = storage.logical_content(before)
    new = storage.logical_content(after)
    changed = [part for part in {*old, *new} if old.get(part) != new.get(part)]
    assert sorted(part.name for part in changed) == ["directory/old", "jobs", "log", "new", "user_version"]
    for part in changed:
        expected = {key: value for key, value in {**new, part: old.get(part)}.items() if value is not None}
        assert storage.logical_content(storage.with_part_of(after, before, part)) == expected


@pytest.mark.parametrize("key", ["name COLLATE custom", "custom(name)"])
def test_an_index_that_needs_the_code_under_test_is_no_corruption(key, storage, connection, tmp_path):
    connection.create_collation("custom", lambda a, b: (a < b) - (a > b))
    connection.create_function("custom", 1, str.lower, deterministic=True)
    connection.executescript(f"CREATE INDEX by_name ON jobs ({key}); INSERT INTO jobs VALUES ('a')")
    assert IntegrityChecker().find_error(storage.address(tmp_path)) is None


def test_committed_rows_are_read_while_a_writer_holds_the_lock(storage, connection, tmp_path):
    connection.execute("INSERT INTO jobs VALUES ('committed')")
    connection.execute("BEGIN EXCLUSIVE")
    connection.execute("INSERT INTO jobs VALUES ('pending')")
    assert storage.committed_rows(tmp_path) == {StoredRow("jobs", (("name", "committed"),)): 1}


@pytest.mark.parametrize("writes", [False, True])
def test_a_lock_keeps_writers_out_until_its_context_ends(writes, storage, connection, tmp_path):
    with storage.locked(tmp_path, writes=writes), pytest.raises(sqlite3.OperationalError) as raised:
        connection.execute("INSERT INTO jobs VALUES ('a')")
    assert is_busy(raised.value)
    connection.execute("INSERT INTO jobs VALUES ('a')")


def test_the_write_lock_is_unavailable_while_the_target_writes(storage, connection, tmp_path):
    connection.execute("BEGIN IMMEDIATE")
    with pytest.raises(LockUnavailable), storage.locked(tmp_path, writes=True):
        pass

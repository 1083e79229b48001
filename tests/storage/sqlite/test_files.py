"""Inspecting an SQLite database through its file."""

import os
import shutil
import sqlite3
from contextlib import closing

import pytest

from fencepost.storage.sqlite.files import IntegrityChecker, fingerprint

JOURNAL_MAGIC = b"\xd9"  # the first byte of a journal that SQLite would roll back
SCHEMA_FORMAT_OFFSET = 47  # its last byte, in the header


@pytest.fixture
def path(tmp_path):
    return str(tmp_path / "queue.db")


@pytest.fixture
def connection(path, request):
    with closing(sqlite3.connect(path, isolation_level=None)) as connection:
        connection.execute(f"PRAGMA journal_mode = {getattr(request, 'param', 'DELETE')}")
        connection.execute("CREATE TABLE counter AS SELECT 5 AS value")
        yield connection


in_each_journal_mode = pytest.mark.parametrize("connection", ["DELETE", "WAL"], indirect=True)


@in_each_journal_mode
def test_the_fingerprint_depends_on_the_content_and_not_on_its_history(path, connection):
    original = fingerprint(path)
    connection.execute("UPDATE counter SET value = 6")
    assert fingerprint(path) != original
    connection.execute("UPDATE counter SET value = 5")
    assert fingerprint(path) == original
    connection.execute("PRAGMA user_version = 1")
    assert fingerprint(path) != original


@in_each_journal_mode
def test_a_locked_database_has_no_fingerprint(path, connection):
    connection.execute("BEGIN IMMEDIATE")
    assert fingerprint(path) is None
    connection.execute("ROLLBACK")
    assert fingerprint(path) is not None


@pytest.mark.usefixtures("connection")
def test_a_database_has_no_fingerprint_if_other_files_hold_state(path, tmp_path):
    other = tmp_path / "other"
    other.touch()
    assert fingerprint(path) is None
    journal = other.rename(f"{path}-journal")
    assert fingerprint(path) is not None
    journal.write_bytes(JOURNAL_MAGIC)
    assert fingerprint(path) is None


def test_a_corrupt_database_is_reported_each_time(path, connection):
    checker = IntegrityChecker()
    assert checker.find_error(path) is None
    connection.execute("CREATE TABLE orphan (value)")
    connection.executescript("PRAGMA writable_schema = ON; DELETE FROM sqlite_master WHERE name = 'orphan'")
    assert "never used" in checker.find_error(path)
    assert "never used" in checker.find_error(path)


@pytest.mark.parametrize("key", ["own(value)", "value COLLATE own"])
def test_an_index_that_needs_an_extension_is_no_damage(key, path, connection):
    connection.create_function("own", 1, abs, deterministic=True)
    connection.create_collation("own", lambda _first, _second: 0)
    connection.execute(f"CREATE INDEX by_key ON counter ({key})")
    assert IntegrityChecker().find_error(path) is None


@pytest.mark.usefixtures("connection")
def test_a_damaged_header_is_reported_although_its_error_has_the_generic_code(path):
    with open(path, "r+b") as file:
        file.seek(SCHEMA_FORMAT_OFFSET)
        file.write(b"\x7f")
    assert IntegrityChecker().find_error(path) == "unsupported file format"


@pytest.mark.parametrize("connection", ["WAL"], indirect=True)
@pytest.mark.usefixtures("connection")
def test_the_fingerprint_leaves_the_log_of_a_killed_process(path, tmp_path_factory):
    copy = shutil.copytree(os.path.dirname(path), tmp_path_factory.mktemp("killed") / "copy")
    database = copy / os.path.basename(path)
    log = database.with_name(f"{database.name}-wal").read_bytes()
    assert fingerprint(str(database)) is not None
    assert database.with_name(f"{database.name}-wal").read_bytes() == log

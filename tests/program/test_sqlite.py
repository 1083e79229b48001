"""The tools with which a reproducer injects faults into SQLite count statements from 1."""

import contextlib
import sqlite3

import pytest

from fencepost import before_statement, killed, while_read, while_written


def insert_two_rows():
    with contextlib.closing(sqlite3.connect("queue.db", isolation_level=None)) as connection:
        connection.execute("INSERT INTO numbers VALUES (1)")
        connection.execute("INSERT INTO numbers VALUES (2)")


def stored_rows():
    with contextlib.closing(sqlite3.connect("queue.db")) as connection:
        return [number for (number,) in connection.execute("SELECT number FROM numbers")]


@pytest.fixture(autouse=True)
def _database(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with contextlib.closing(sqlite3.connect("queue.db")) as connection:
        connection.execute("CREATE TABLE numbers (number)")


@pytest.mark.parametrize(("statement", "rows"), [(1, []), (2, [1]), (3, [1, 2])])
def test_a_call_is_killed_before_the_statement_with_the_number(statement, rows):
    killed(insert_two_rows, statement)
    assert stored_rows() == rows


def test_without_a_number_a_call_is_killed_after_it_has_returned():
    killed(insert_two_rows)
    assert stored_rows() == [1, 2]


def test_no_statement_has_the_number_zero():
    calls = []
    before_statement(insert_two_rows, 0, lambda: calls.append("other"))
    assert calls == []


def test_a_read_lock_covers_only_the_directory_of_the_address(tmp_path):
    (tmp_path / "own").mkdir()
    with contextlib.closing(sqlite3.connect("own/data.db", timeout=0)) as own:
        own.execute("CREATE TABLE orders (id)")
        with while_read(address=str(tmp_path / "own" / "data.db")):
            insert_two_rows()
            with pytest.raises(sqlite3.OperationalError, match="database is locked"):
                own.execute("DROP TABLE orders")
    assert stored_rows() == [1, 2]


def test_a_write_lock_covers_a_database_below_the_address(tmp_path):
    (tmp_path / "cache").mkdir()
    (tmp_path / "cache" / "notes.txt").write_text("not a database")

    def create_table():
        with contextlib.closing(sqlite3.connect("cache/index.db", timeout=0)) as connection:
            connection.execute("CREATE TABLE IF NOT EXISTS t (n)")
            connection.execute("INSERT INTO t VALUES (1)")

    create_table()
    with pytest.raises(sqlite3.OperationalError, match="database is locked"):
        while_written(create_table, 1, address=str(tmp_path / "cache"))

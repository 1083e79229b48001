"""The tools with which a reproducer injects faults into SQLite count statements from 1."""

import contextlib
import sqlite3

import pytest

from fencepost import before_statement, killed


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

"""A user's tests of a counter. ``test_macos.py`` runs them."""

import contextlib
import sqlite3

import psycopg
import pytest

import fencepost


def increment(connect, begin, lock=""):
    with contextlib.closing(connect()) as db:
        db.execute(begin)
        (n,) = db.execute(f"SELECT n FROM counter {lock}").fetchone()
        db.execute(f"UPDATE counter SET n = {n + 1}")
        db.commit()


def create_counter(connect):
    with contextlib.closing(connect()) as db:
        db.execute("CREATE TABLE counter AS SELECT 0 AS n")


def test_sqlite(tmp_path):
    def connect():
        return sqlite3.connect(tmp_path / "db", isolation_level=None)

    create_counter(connect)
    with fencepost.sqlite(tmp_path / "db"):
        with pytest.raises(fencepost.RaceFound):
            fencepost.race(*[lambda: increment(connect, "SELECT 1")] * 2)
        fencepost.race(*[lambda: increment(connect, "BEGIN IMMEDIATE")] * 2)


def test_postgres(fencepost_postgres):
    def connect():
        return psycopg.connect(fencepost_postgres, autocommit=True)

    create_counter(connect)
    with pytest.raises(fencepost.RaceFound):
        fencepost.race(*[lambda: increment(connect, "BEGIN")] * 2)
    fencepost.race(*[lambda: increment(connect, "BEGIN", "FOR UPDATE")] * 2)

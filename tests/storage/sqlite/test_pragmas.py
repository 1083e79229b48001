"""Pinned pragmas stay in force whatever a library sets, and its wishes are recorded."""

import sqlite3
from contextlib import closing

from fencepost.storage.sqlite.pragmas import pinned_pragmas

SYNCHRONOUS_OFF = 0
SYNCHRONOUS_EXTRA = 3


def synchronous_after_turning_it_off(path):
    with closing(sqlite3.connect(path)) as connection:
        connection.execute("PRAGMA synchronous = off")
        return connection.execute("PRAGMA synchronous").fetchone()[0]


def test_a_pragma_is_pinned_only_within_the_context(instruments, tmp_path):
    with pinned_pragmas(instruments.sqlite, {"synchronous": "EXTRA"}) as requested:
        assert synchronous_after_turning_it_off(tmp_path / "db") == SYNCHRONOUS_EXTRA
    assert requested == {"synchronous": "OFF"}
    assert synchronous_after_turning_it_off(tmp_path / "db") == SYNCHRONOUS_OFF


def test_a_pragma_without_a_value_is_only_recorded(instruments, tmp_path):
    with pinned_pragmas(instruments.sqlite, {"synchronous": ""}) as requested:
        assert synchronous_after_turning_it_off(tmp_path / "db") == SYNCHRONOUS_OFF
    assert requested == {"synchronous": "OFF"}


def test_setting_the_journal_mode_returns_the_pinned_mode(instruments, tmp_path):
    with (
        pinned_pragmas(instruments.sqlite, {"journal_mode": "DELETE"}) as requested,
        closing(sqlite3.connect(tmp_path / "db")) as connection,
    ):
        assert connection.execute("PRAGMA journal_mode = wal").fetchall() == [("delete",)]
    assert requested == {"journal_mode": "WAL"}

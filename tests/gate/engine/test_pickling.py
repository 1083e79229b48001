"""Which objects can be copied for each trial."""

import sqlite3
from collections import namedtuple
from contextlib import closing

import pytest

from fencepost.gate.engine.pickling import Unpicklable, independent_copy


def test_a_copy_shares_nothing_that_can_change():
    ticket = (namedtuple("Job", "retries")([3]), "token")  # noqa: PYI024 - a class that cannot be imported
    copy = independent_copy(ticket)
    copy[0].retries.pop()
    assert (ticket[0].retries, copy[1]) == ([3], "token")


def test_a_row_is_plain_data_but_a_connection_or_a_closure_is_not():
    with closing(sqlite3.connect(":memory:")) as connection:
        connection.row_factory = sqlite3.Row
        assert independent_copy(connection.execute("SELECT 1 AS id").fetchone())["id"] == 1
        for ticket in [(connection, "token"), lambda: None]:
            with pytest.raises(Unpicklable):
                independent_copy(ticket)

"""A regression test that names its request as release 0.6 does."""

import pytest

import fencepost


@pytest.mark.fencepost_replay("test_lockers.py::test_locker")
def test_regression_by_route(fencepost_replay):
    insert = fencepost_replay.request("POST /api", status=200, ordinal=3)
    coins = fencepost_replay.query("SELECT coins FROM lockers_locker")

    def check():
        assert coins() == 2, "a coin is lost"

    fencepost.race(insert, insert, check=check)

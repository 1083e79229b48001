"""The order among the statements that one actor has under way at the same time is not explored."""

import itertools
from concurrent.futures import ThreadPoolExecutor

import pytest

import fencepost
from fencepost.schedules.actor import current_actor
from tests.races.clients import sqlite_clients
from tests.waiting import eventually


@pytest.fixture
def clients(tmp_path):
    with sqlite_clients(tmp_path / "shop.db") as clients:
        clients.own("CREATE TABLE wallet AS SELECT 50 AS balance")
        clients.own("CREATE TABLE price AS SELECT 5 AS amount")
        yield clients


def test_a_changing_order_is_named_as_the_obstacle(clients):
    orders = itertools.cycle([("wallet", "price"), ("price", "wallet")])

    def read_both(db, _who):
        for table in next(orders):
            db(f"SELECT * FROM {table}")

    with pytest.raises(fencepost.Inconclusive, match="actor A sends its statements in a changing order") as raised:
        clients.race(read_both, lambda db, _who: db("SELECT * FROM price"))
    assert "asyncio.gather" in str(raised.value)
    assert "reset=" not in str(raised.value)


def test_a_race_with_parallel_queries_is_not_complete(clients):
    def read_both(db, _who):
        actor = current_actor()
        with ThreadPoolExecutor() as executor, actor.step("a slow query"):
            executor.submit(db, "SELECT * FROM price")
            eventually(lambda: actor.has_parallel_requests)

    with pytest.warns(fencepost.RaceWarning, match="not complete: actor B runs several statements at once"):
        report = clients.race(lambda db, _who: db("SELECT * FROM price"), read_both)
    assert not report.complete

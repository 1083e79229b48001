"""Regression tests, as a maintainer may have edited them."""

import pytest

import fencepost

SALES = "checks/sales/test_sales.py"
BUYING = f"{SALES}::Buying::test_needs_a_login"


def crash_and_retry(replay):
    buy = replay.request("POST /buy", status=200, ordinal=2)
    total = replay.query("SELECT sum(stock) + (SELECT count(*) FROM kiosk_sale) FROM kiosk_product")
    before = total()
    for crash in buy.crashes():
        fencepost.race(crash, retry=buy, check=lambda: total() == before)


@pytest.mark.fencepost_replay(BUYING)
def test_crash(fencepost_replay):
    crash_and_retry(fencepost_replay)


@pytest.mark.fencepost_replay(BUYING, settings={"ATOMIC_REQUESTS": True})
def test_crash_with_production_settings(fencepost_replay):
    crash_and_retry(fencepost_replay)


@pytest.mark.fencepost_replay(BUYING)
def test_last_item(fencepost_replay):
    users = fencepost_replay.two_users("POST /buy", status=200, ordinal=2, scarce="kiosk_product.stock")
    has_changed = fencepost_replay.has_changed("SELECT stock FROM kiosk_product")
    buyer = fencepost_replay.query("SELECT buyer_id FROM kiosk_sale")
    assert not has_changed()
    assert buyer.after(users[0]) != buyer.after(users[1])
    fencepost.race(*users, check=lambda first, second: has_changed() and first.is_accepted != second.is_accepted)


@pytest.mark.fencepost_replay(f"{SALES}::test_restock")
def test_replay_gives_up(fencepost_replay):
    restock = fencepost_replay.request("POST /restock", status=200)
    fencepost.race(restock, restock, check=lambda: True, schedule="ABBBA")


@pytest.mark.fencepost_replay(BUYING)
def test_other_status(fencepost_replay):
    fencepost_replay.request("POST /buy", status=201, ordinal=2)


@pytest.mark.fencepost_replay(BUYING)
def test_refused_request(fencepost_replay):
    fencepost_replay.request("POST /buy", status=200)


@pytest.mark.fencepost_replay(f"{SALES}::test_fails")
def test_original_fails(fencepost_replay):
    fencepost_replay.request("POST /buy", status=200)


@pytest.mark.fencepost_replay(f"{SALES}::test_is_skipped")
def test_original_is_skipped(fencepost_replay):
    fencepost_replay.request("POST /buy", status=200)


@pytest.mark.fencepost_replay(f"{SALES}::test_old_name")
def test_original_is_renamed(fencepost_replay):
    fencepost_replay.request("POST /buy", status=200)


@pytest.mark.fencepost_replay("checks/test_gone.py::test_buy")
def test_file_is_gone(fencepost_replay):
    fencepost_replay.request("POST /buy", status=200)


def test_no_marker(fencepost_replay):
    fencepost_replay.request("POST /buy", status=200)

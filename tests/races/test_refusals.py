"""A refusal excuses only an actor that has given up because of it."""

import contextlib
import sqlite3

import pytest

import fencepost
from tests.races.clients import sqlite_clients

pytestmark = pytest.mark.slow

SEED = """
CREATE TABLE account (name TEXT PRIMARY KEY, balance INTEGER);
CREATE TABLE seat (number INTEGER PRIMARY KEY, who TEXT);
INSERT INTO account VALUES ('cash', 50), ('savings', 50);
"""
TAKE_SEAT = "INSERT INTO seat VALUES (1, 'someone')"
SEAT = "SELECT who FROM seat"


class TakenError(Exception):
    pass


@pytest.fixture
def clients(tmp_path):
    with sqlite_clients(tmp_path / "bank.db") as clients:
        clients.own.connection.executescript(SEED)
        yield clients


def total(db):
    return sum(db.value(f"SELECT balance FROM account WHERE name = '{name}'") for name in ("cash", "savings"))


def transfer(db, _who):
    db("UPDATE account SET balance = balance + CASE name WHEN 'cash' THEN 10 ELSE -10 END")


def ensure_account(db):
    with contextlib.suppress(sqlite3.IntegrityError):
        db("INSERT INTO account VALUES ('cash', 0)")


def total_after_refusal(db, _who):
    ensure_account(db)
    return total(db)


def total_before_refusal(db, _who):
    result = total(db)
    ensure_account(db)
    return result


def crash_after_refusal(db, who):
    return {100: "balanced"}[total_after_refusal(db, who)]


@pytest.mark.parametrize(
    ("reader", "check"),
    [
        (total_after_refusal, None),
        (total_before_refusal, None),
        (crash_after_refusal, None),
        (crash_after_refusal, lambda: True),
    ],
)
def test_a_refusal_that_a_serial_order_gets_too_excuses_nothing(clients, reader, check):
    with pytest.raises(fencepost.RaceFound) as found:
        clients.race(reader, transfer, check=check)
    assert found.value.anomaly == "read skew (G-single)"


def book(db, _who, on_conflict=lambda _: "conflict"):
    if db.value(SEAT):
        return "taken"
    try:
        db(TAKE_SEAT)
    except sqlite3.IntegrityError:
        return on_conflict(db)
    return "booked"


def test_an_actor_that_carries_on_is_not_excused(clients):
    def book_and_count(db, who):
        return book(db, who), total(db)

    with pytest.raises(fencepost.RaceFound):
        clients.race(book_and_count)


def test_the_wrong_result_of_a_fallback_is_not_excused(clients):
    def book_or_count(db, who):
        answer = book(db, who, on_conflict=lambda db: db.value("SELECT count(*) + 1 FROM seat"))
        return {"booked": 0, "taken": 1}.get(answer, answer)

    with pytest.raises(fencepost.RaceFound):
        clients.race(book_or_count)


def test_a_crash_while_a_refusal_is_handled_is_not_excused(clients):
    with pytest.raises(fencepost.RaceFound, match="no serial order raises IndexError"):
        clients.race(lambda db, who: book(db, who, on_conflict=lambda db: db(SEAT)[1]))


def return_the_winner(db):
    return f"{db.value(SEAT)} was faster"


def raise_the_winner(db):
    raise TakenError(db.value(SEAT))


@pytest.mark.parametrize("on_conflict", [return_the_winner, raise_the_winner])
def test_an_actor_may_read_in_order_to_report_a_refusal(clients, on_conflict):
    report = clients.race(lambda db, who: book(db, who, on_conflict))
    assert report.refusals.keys() == {fencepost.Refusal.UNIQUE_VIOLATION}


def test_an_actor_may_clean_up_while_the_error_passes(clients):
    def book_or_raise(db, _who):
        try:
            return db.value(SEAT) or db(TAKE_SEAT)
        finally:
            total(db)

    assert clients.race(book_or_raise).refusals.keys() == {fencepost.Refusal.UNIQUE_VIOLATION}

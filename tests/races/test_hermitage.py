"""The anomalies of Martin Kleppmann's Hermitage, as programs without a schedule.

Each program has an invariant that only its own anomaly breaks. ``race`` must find a schedule that breaks it exactly if
the published table says that PostgreSQL permits the anomaly.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import pytest

import fencepost
from tests.races.clients import postgres_clients

pytestmark = pytest.mark.slow

PAGE = Path(__file__).parents[2] / "benchmarks" / "README.md"

POSSIBLE = {
    "READ COMMITTED": {"PMP", "PMP-w", "P4", "G-single", "G-single-w", "G2-item", "G2"},
    "REPEATABLE READ": {"G2-item", "G2"},
    "SERIALIZABLE": set(),
}


def books(db, shelf):
    return db.value(f"SELECT books FROM shelf WHERE id = {shelf}")


def put(db, shelf, count):
    db(f"UPDATE shelf SET books = {count} WHERE id = {shelf}")


def count_empty(db):
    return db.value("SELECT count(*) FROM shelf WHERE books = 0")


def fill_both(count, db):
    put(db, 1, count)
    put(db, 2, count)


def write_and_roll_back(db):
    put(db, 1, 99)
    db("ROLLBACK")


def write_twice(db):
    put(db, 1, 99)
    put(db, 1, 3)


def read_first(db):
    return books(db, 1)


def read_all(db):
    return db("SELECT books FROM shelf ORDER BY id")


def write_then_read(mine, theirs, db):
    put(db, mine, 7)
    return books(db, theirs)


def add_empty_shelf(db):
    db("INSERT INTO shelf VALUES (3, 0)")


def count_twice(db):
    return count_empty(db), count_empty(db)


def count_then_delete(db):
    return count_empty(db), db.value("DELETE FROM shelf WHERE books = 0")


def increment(db):
    put(db, 1, books(db, 1) + 1)


def total(db):
    return books(db, 1) + books(db, 2)


def move_ten(db):
    db("UPDATE shelf SET books = books - 10 WHERE id = 1")
    db("UPDATE shelf SET books = books + 10 WHERE id = 2")


def read_first_then_clear_second(db):
    return books(db, 1), db.value("UPDATE shelf SET books = 0 WHERE id = 2 AND books = 50")


def clear_if_all_are_full(shelf, db):
    if total(db) >= 100:
        put(db, shelf, 0)


def add_the_only_empty_shelf(shelf, db):
    if not count_empty(db):
        db(f"INSERT INTO shelf VALUES ({shelf}, 0)")


@dataclass(frozen=True)
class Program:
    transactions: Sequence[Callable]
    invariant: Callable[..., bool]
    """Takes a client and the results."""
    name: str | None = None
    """What Fencepost calls the anomaly."""


PROGRAMS = {
    "G0": Program([partial(fill_both, 1), partial(fill_both, 2)], lambda db, *_: books(db, 1) == books(db, 2)),
    "G1a": Program([write_and_roll_back, read_first], lambda _db, _a, seen: seen != 99),
    "G1b": Program([write_twice, read_first], lambda _db, _a, seen: seen != 99),
    "G1c": Program(
        [partial(write_then_read, 1, 2), partial(write_then_read, 2, 1)], lambda _db, a, b: (a, b) != (7, 7)
    ),
    "OTV": Program(
        [partial(fill_both, 1), partial(fill_both, 2), read_all],
        lambda _db, _a, _b, seen: seen not in ([(1,), (2,)], [(2,), (1,)]),
    ),
    "PMP": Program([count_twice, add_empty_shelf], lambda _db, counts, _b: counts != (0, 1), "phantom read (PMP)"),
    "PMP-w": Program(
        [count_then_delete, add_empty_shelf], lambda _db, counts, _b: counts != (0, 1), "phantom read (PMP)"
    ),
    "P4": Program([increment, increment], lambda db, *ends: books(db, 1) == 50 + ends.count(None), "lost update (P4)"),
    "G-single": Program([total, move_ten], lambda _db, seen, _b: seen not in (90, 110), "read skew (G-single)"),
    "G-single-w": Program(
        [read_first_then_clear_second, move_ten], lambda _db, seen, _b: seen != (50, 0), "read skew (G-single)"
    ),
    "G2-item": Program(
        [partial(clear_if_all_are_full, 1), partial(clear_if_all_are_full, 2)],
        lambda db, *_: total(db) > 0,
        "write skew (G2-item)",
    ),
    "G2": Program(
        [partial(add_the_only_empty_shelf, 3), partial(add_the_only_empty_shelf, 4)],
        lambda db, *_: count_empty(db) <= 1,
        "write skew on a predicate (G2)",
    ),
}


@pytest.fixture(scope="module")
def clients():
    with fencepost.postgres() as url, postgres_clients(url) as clients:
        clients.own("CREATE TABLE shelf (id int PRIMARY KEY, books int); INSERT INTO shelf VALUES (1, 50), (2, 50)")
        yield clients


def run_transaction(level, body, db, _who):
    with db.transaction(f"ISOLATION LEVEL {level}"):
        return body(db)


def anomaly(clients, level, program, check):
    """Return the name of the anomaly that ``race`` finds, or None if it has explored all schedules."""
    try:
        report = clients.race(*(partial(run_transaction, level, body) for body in program.transactions), check=check)
    except fencepost.RaceFound as error:
        return error.anomaly
    assert report.complete
    return None


@pytest.mark.parametrize("level", POSSIBLE)
@pytest.mark.parametrize("name", PROGRAMS)
def test_the_invariant_breaks_as_published(clients, name, level):
    program = PROGRAMS[name]
    expected = program.name if name in POSSIBLE[level] else None
    assert anomaly(clients, level, program, partial(program.invariant, clients.own)) == expected


@pytest.mark.parametrize("name", sorted(POSSIBLE["READ COMMITTED"]))
def test_the_serial_orders_need_no_invariant(clients, name):
    program = PROGRAMS[name]
    assert anomaly(clients, "READ COMMITTED", program, check=None) == program.name


def test_the_manual_has_this_table():
    page = PAGE.read_text(encoding="utf-8")
    assert f"| {' | '.join(POSSIBLE)} |\n" in page
    for name in PROGRAMS:
        (row,) = (line for line in page.splitlines() if line.startswith(f"| {name} |"))
        cells = ["found" if name in possible else "none" for possible in POSSIBLE.values()]
        assert row.endswith(f"| {' | '.join(cells)} |")

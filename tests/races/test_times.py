"""A lost or repeated change of a deadline is a race, whatever its format, and a reading of the clock is none."""

import itertools
import time
from collections.abc import Callable
from datetime import UTC, datetime
from random import Random
from typing import NamedTuple

import pytest
import time_machine

import fencepost
from tests.races.clients import postgres_clients, sqlite_clients

pytestmark = pytest.mark.slow


class Format(NamedTuple):
    write: Callable[[float], object]
    read: Callable[[str], float]


def iso(seconds, timespec="auto"):
    return datetime.fromtimestamp(seconds, UTC).isoformat(timespec=timespec)


def from_iso(text):
    return datetime.fromisoformat(text).timestamp()


ISO = Format(iso, from_iso)
FORMATS = {
    "ISO": ISO,
    "ISO in seconds": Format(lambda seconds: iso(seconds, "seconds"), from_iso),
    "epoch": Format(float, float),
    "epoch in seconds": Format(int, int),
    "epoch in milliseconds": Format(lambda seconds: seconds * 1000, lambda text: float(text) / 1000),
    "within a text": Format(lambda seconds: f"{time.time()} until {seconds}", lambda text: float(text.split()[-1])),
}


class Lease:
    """One row with a deadline. The methods that take a client and a user are actors."""

    def __init__(self, clients, form, remaining):
        self.form = form
        clients.own("CREATE TABLE lease (id INTEGER PRIMARY KEY, deadline TEXT, owner TEXT)")
        clients.own("INSERT INTO lease (id) VALUES (1)")
        if remaining is not None:
            self.write(clients.own, time.time() + remaining)

    def read(self, db):
        text = db.value("SELECT deadline FROM lease")
        return self.form.read(text) if text else 0

    def write(self, db, seconds):
        db(f"UPDATE lease SET deadline = '{self.form.write(seconds)}'")

    def renew(self, db, _who):
        self.write(db, max(self.read(db), time.time()) + 30)

    def renew_with_lock(self, db, who):
        with db.transaction("IMMEDIATE"):
            self.renew(db, who)

    def renew_once(self, db, who):
        if db.value("SELECT owner FROM lease") is None:
            self.renew_with_lock(db, who)
            db("UPDATE lease SET owner = 'paid'")

    def restart(self, db, _who):
        self.write(db, time.time() + 30)

    def take_over(self, db, who):
        deadline = db.value("SELECT quote(deadline) FROM lease")
        db(f"UPDATE lease SET owner = '{who}', deadline = {deadline}")


@pytest.fixture
def clients(tmp_path):
    with sqlite_clients(tmp_path / "leases.db") as clients:
        yield clients


@pytest.fixture
def clock():
    with time_machine.travel(time.time()) as traveller:
        yield traveller


def found(clients, *handlers, **options):
    with pytest.raises(fencepost.RaceFound) as raised:
        clients.race(*handlers, **options)
    return raised.value


@pytest.mark.parametrize("remaining", [None, -30, 30], ids=["new", "expired", "running"])
@pytest.mark.parametrize("form", FORMATS.values(), ids=FORMATS)
def test_an_extension_is_lost_or_repeated(clients, clock, form, remaining):
    lease = Lease(clients, form, remaining)

    def tick():
        clock.shift(0.25)  # or a clock in seconds would seldom be seen to vary

    assert found(clients, lease.renew, reset=tick).anomaly == "lost update (P4)"
    found(clients, lease.renew_once, reset=tick)
    assert clients.race(lease.renew_with_lock, reset=tick).complete


@pytest.mark.parametrize("form", FORMATS.values(), ids=FORMATS)
def test_a_stale_write_sets_a_deadline_back_to_null(clients, form):
    lease = Lease(clients, form, remaining=None)
    assert "deadline=NULL" in found(clients, lease.restart, lease.take_over).diagnostic.difference.actual


def test_the_difference_shows_the_distances_from_the_clock(clients):
    lease = Lease(clients, ISO, remaining=None)
    with time_machine.travel(time.time(), tick=False) as clock:
        difference = found(clients, lease.renew, reset=lambda: clock.shift(5)).diagnostic.difference
    assert (difference.subject, difference.reference) == ("lease.deadline is", "a serial order gives")
    assert (difference.actual, difference.expected) == ("<now+30.0s>", ("<now+60.0s>",))


def test_a_time_that_is_computed_from_the_seed_does_not_pass_for_one_from_the_clock(clients):
    """If the restart is lost, the deadline is 60 seconds after the setup. A serial order makes it 60 after now."""
    lease = Lease(clients, ISO, remaining=None)
    lease.write(clients.own, round(time.time(), 3) + 30.0005)
    found(clients, lease.renew, lease.restart)


def test_a_result_is_compared_like_a_column(clients):
    lease = Lease(clients, ISO, remaining=None)

    def renew(db, who):
        expected = max(lease.read(db), time.time()) + 30
        lease.renew_with_lock(db, who)
        return {"until": iso(expected)}

    assert found(clients, renew).diagnostic.difference.subject.startswith("result.until of ")


def test_the_deadlines_of_two_rows_are_not_mixed_up(clients):
    clients.own("CREATE TABLE lease (owner TEXT, deadline REAL)")

    def queue_up(db, who):
        ahead = db.value("SELECT count(*) FROM lease")
        db(f"INSERT INTO lease VALUES ('{who}', {time.time() + 30 * ahead})")

    def queue_up_with_lock(db, who):
        with db.transaction("IMMEDIATE"):
            queue_up(db, who)

    found(clients, queue_up)
    assert clients.race(queue_up_with_lock).complete


@pytest.mark.parametrize("form", FORMATS.values(), ids=FORMATS)
def test_a_machine_that_stalls_raises_no_alarm(clients, clock, form):
    lease = Lease(clients, form, remaining=30)
    stalls = itertools.chain([0] * 16, itertools.cycle([0, 45, 7]))  # the serial orders are quick

    def restart(db, who):
        lease.read(db)
        clock.shift(next(stalls))
        lease.restart(db, who)
        clock.shift(next(stalls))

    assert clients.race(restart).complete


def test_a_slow_machine_does_not_hide_a_lost_extension(clients, clock):
    lease = Lease(clients, ISO, remaining=None)
    dice = Random(0)

    def renew(db, who):
        clock.shift(dice.uniform(0, 5))
        lease.renew(db, who)

    found(clients, renew)


INEXACT_CLOCKS = {
    "jitter": lambda now, _call, dice: now + dice.uniform(0, 20),
    "slight jitter": lambda now, _call, dice: int(now) + dice.randint(0, 3),
    "one outlier": lambda now, call, _dice: now + 20 * (call in (8, 9)),
    "whole minutes": lambda now, _call, _dice: now // 60 * 60,
}


@pytest.mark.parametrize("inexact", INEXACT_CLOCKS.values(), ids=INEXACT_CLOCKS)
def test_a_time_that_does_not_keep_its_distance_from_the_clock_raises_no_alarm(clients, clock, inexact):
    lease = Lease(clients, ISO, remaining=None)
    calls = itertools.count()
    dice = Random(0)

    def restart(db, _who):
        lease.read(db)
        lease.write(db, inexact(time.time(), next(calls), dice) + 30)

    assert clients.race(restart, reset=lambda: clock.shift(9)).complete


SERVER_CLOCKS = {
    "timestamptz": ("now()", "interval '30 seconds'"),
    "timestamp(0)": ("localtimestamp", "interval '30 seconds'"),
    "date": ("current_date", "30"),
    "numeric": ("extract(epoch FROM clock_timestamp())", "30"),
}


@pytest.mark.parametrize("column_type", SERVER_CLOCKS)
def test_the_clock_of_the_server(fencepost_postgres, column_type):
    now, term = SERVER_CLOCKS[column_type]

    def renew(db, _who):
        start = db.value(f"SELECT greatest(deadline, {now}) FROM lease")
        db(f"UPDATE lease SET deadline = '{start}'::{column_type} + {term}")

    def renew_atomically(db, _who):
        db(f"UPDATE lease SET deadline = greatest(deadline, {now}) + {term}")

    with postgres_clients(fencepost_postgres) as clients:
        clients.own(f"CREATE TABLE lease AS SELECT NULL::{column_type} AS deadline")
        found(clients, renew)
        assert clients.race(renew_atomically).complete

"""What ``race`` does on any database. These tests use SQLite, which is the quicker one."""

import asyncio
import gc
import itertools
import json
import os
import secrets
import signal
import threading
import time
import uuid
from datetime import UTC, datetime, timedelta
from functools import partial
from random import Random

import freezegun
import pytest

import fencepost
from fencepost.findings.kinds import Kind
from fencepost.schedules.executions import Execution
from tests.races.clients import sqlite_clients

pytestmark = pytest.mark.slow

SEED = """
CREATE TABLE account (id INTEGER PRIMARY KEY, balance INTEGER, note TEXT);
CREATE TABLE purchase (id INTEGER PRIMARY KEY, who TEXT, note TEXT);
CREATE TABLE line (id INTEGER PRIMARY KEY, purchase_id INTEGER REFERENCES purchase (id), who TEXT);
INSERT INTO account VALUES (1, 100, NULL), (2, 100, NULL);
"""


@pytest.fixture
def clients(tmp_path):
    with sqlite_clients(tmp_path / "shop.db") as clients:
        clients.own.connection.executescript(SEED)
        seed = list(clients.own.connection.iterdump())
        yield clients
        assert list(clients.own.connection.iterdump()) == seed


def increment(db, _who):
    balance = db.value("SELECT balance FROM account WHERE id = 1")
    db(f"UPDATE account SET balance = {balance + 1} WHERE id = 1")


def increment_atomically(db, _who):
    db("UPDATE account SET balance = balance + 1 WHERE id = 1")


def increment_with_lock(db, who):
    with db.transaction("IMMEDIATE"):
        increment(db, who)


def balance(clients):
    return clients.own.value("SELECT balance FROM account WHERE id = 1")


def found(clients, *handlers, **options):
    with pytest.raises(fencepost.RaceFound) as raised:
        clients.race(*handlers, **options)
    return raised.value


# The four outcomes


def test_a_failure_is_explained(clients):
    error = found(clients, increment)
    assert isinstance(error, AssertionError)
    assert (error.anomaly, error.diagnostic.kind) == ("lost update (P4)", Kind.LOST_UPDATE)
    assert error.diagnostic.location.source.startswith('db(f"UPDATE account SET balance = {balance + 1}')
    assert str(error.diagnostic.difference) == (
        "account holds (id=1, balance=101); a serial order leaves (id=1, balance=102)"
    )
    assert error.schedule in ("ABBA", "BAAB")
    for text in ("error[lost-update]", "SELECT balance FROM", "-> 100", "test_race.py:", "BEGIN IMMEDIATE"):
        assert text in str(error)
    assert f'schedule="{error.schedule}"' in str(error)


def test_correct_code_is_explored_completely(clients):
    report = clients.race(increment_with_lock)
    assert report.complete
    assert str(report) == f"complete: no race in {report.schedules} schedules"


def test_a_small_budget_gives_a_warning_with_the_bound(clients):
    def handler(db, who):
        for _ in range(4):
            increment_atomically(db, who)

    with pytest.warns(fencepost.RaceWarning, match="not complete: .* all with up to 1 preemption") as warnings:
        report = clients.race(handler, budget=24)
    assert (report.complete, report.schedules, report.preemption_bound) == (False, 24, 1)
    assert warnings[0].filename.endswith("clients.py")


def test_three_actors(clients):
    assert clients.race(increment_with_lock, increment_with_lock, increment_atomically).complete
    assert (
        found(clients, increment_atomically, lambda db, _: db("SELECT * FROM line"), increment).schedule.count("C") == 2
    )


def test_coroutine_functions(clients):
    async def handler(db, who):
        await asyncio.sleep(0)
        increment(db, who)

    assert found(clients, handler).anomaly == "lost update (P4)"


def test_a_long_actor_is_shown_in_part(clients):
    def handler(db, who):
        for number in range(30):
            db(f"SELECT who FROM line WHERE id = {number}")
        increment(db, who)

    error = found(clients, handler)
    assert str(error).count("(22 more statements)") == 2
    assert str(error).count("UPDATE account SET balance = 101") == 2


def test_a_polling_loop_is_a_caveat(clients):
    def handler(db, who):
        while not db.value("UPDATE account SET note = 'locked' WHERE id = 2 AND note IS NULL"):
            time.sleep(0.001)
        increment(db, who)
        db("UPDATE account SET note = NULL WHERE id = 2")

    assert "assumes that the loop around `UPDATE account SET note" in str(clients.race(handler))


# Pinned schedules


def test_a_pinned_schedule_runs_first(clients):
    schedule = found(clients, increment).schedule
    with pytest.warns(fencepost.RaceWarning):
        clients.race(increment, budget=1)
    assert found(clients, increment, schedule=schedule, budget=1).schedule == schedule


@pytest.mark.parametrize("fixed", [increment_atomically, increment_with_lock])
def test_a_pinned_test_passes_after_the_fix(clients, fixed):
    assert clients.race(fixed, schedule="ABBA").complete


def test_a_pinned_test_fails_if_the_bug_returns_with_other_statements(clients):
    def handler(db, who):
        db("SELECT * FROM line")
        db("SELECT * FROM purchase")
        increment(db, who)

    assert found(clients, handler, schedule="ABBA").anomaly == "lost update (P4)"


# Invariants


def test_check_may_return_or_assert(clients):
    def check():
        assert balance(clients) == 102, "an increment is lost"

    assert "note: check raised AssertionError: an increment is lost" in str(found(clients, increment, check=check))
    assert "note: check returned False" in str(found(clients, increment, check=lambda: balance(clients) == 102))
    assert clients.race(increment, check=lambda: balance(clients) > 100).complete


def test_check_may_use_pytest_fail(clients):
    def check():
        if balance(clients) != 102:
            pytest.fail("lost")

    assert "check raised Failed: lost" in str(found(clients, increment, check=check))


def test_check_receives_results_and_exceptions(clients):
    seen = set()

    def handler(db, who):
        increment_atomically(db, who)
        if db.value("SELECT balance FROM account WHERE id = 1") == 102:
            raise LookupError
        return who

    clients.race(handler, check=lambda a, b: seen.add((type(a), type(b))))
    assert seen == {(str, LookupError), (LookupError, str), (LookupError, LookupError)}


def test_an_invariant_that_fails_serially_is_not_called_a_race(clients):
    error = found(clients, increment, check=lambda: balance(clients) == 0)
    assert error.diagnostic.kind is Kind.WRONG_RESULT
    assert "not a race: it fails even without concurrency, as A then B" in str(error)


@pytest.mark.parametrize("value", [0, 1, [], "ok"])
def test_check_must_return_a_bool(clients, value):
    with pytest.raises(TypeError, match="it must return True or False"):
        clients.race(increment, check=lambda: value)


def test_none_is_no_way_to_say_false(clients):
    with pytest.raises(TypeError, match="True for one schedule and None for another"):
        clients.race(increment, check=lambda: balance(clients) == 102 or None)


def test_a_check_that_is_a_coroutine_is_awaited(clients):
    async def check():
        await asyncio.sleep(0)
        return balance(clients) == 102

    assert "check returned False" in str(found(clients, increment, check=check))


def test_a_bug_in_check_is_raised_as_it_is(clients):
    with pytest.raises(ZeroDivisionError):
        clients.race(increment, check=lambda: 1 / 0)


@pytest.mark.parametrize("name", ["check", "reset"])
def test_a_callback_must_not_write(clients, name):
    with pytest.raises(fencepost.Inconclusive, match=f"{name} writes to purchase"):
        clients.race(increment, **{name: lambda: bool(clients.own("INSERT INTO purchase (who) VALUES ('x')"))})


# Exceptions of actors


class StaleError(Exception):
    pass


def increment_optimistically(db, _who):
    old = db.value("SELECT balance FROM account WHERE id = 1")
    if not db.value(f"UPDATE account SET balance = {old + 1} WHERE id = 1 AND balance = {old}"):
        raise StaleError


@pytest.mark.parametrize("check", [None, lambda: True])
def test_an_exception_that_only_a_race_causes_fails_unless_it_is_tolerated(clients, check):
    assert "no serial order raises StaleError" in str(found(clients, increment_optimistically, check=check))
    report = clients.race(increment_optimistically, check=check, tolerate=[StaleError])
    assert report.complete
    assert report.refusals == {StaleError: 2}


def test_a_tolerated_exception_must_leave_nothing_behind(clients):
    def handler(db, who):
        db(f"INSERT INTO purchase (who) VALUES ('{who}')")
        increment_optimistically(db, who)

    assert found(clients, handler, tolerate=[StaleError]).anomaly == "partial commit"


def test_a_failed_assertion_of_an_actor_is_never_a_result(clients):
    def reader(db, _who):
        assert db.value("SELECT balance FROM account WHERE id = 1") == 100

    assert "an assertion of B failed" in str(found(clients, increment, reader))


def test_an_actor_that_always_raises_gets_no_verdict(clients):
    with pytest.raises(
        fencepost.Inconclusive, match=r"actor B raises in every serial order: .*no such table"
    ) as raised:
        clients.race(increment, lambda db, _: db("SELECT * FROM typo"))
    assert "typo" in str(raised.value.__cause__)


# Actors that are not fit for a race


def test_an_actor_without_statements_gets_no_verdict(clients):
    with pytest.raises(fencepost.Inconclusive, match="actor B never reached the database"):
        clients.race(increment, lambda _db, _who: None)


def test_an_uncommitted_seed_gets_no_verdict(clients):
    with pytest.raises(fencepost.Inconclusive, match="commit"), clients.own.transaction():  # noqa: PT012
        clients.own("DELETE FROM account")
        clients.race(increment)


def test_an_actor_that_does_not_repeat_itself_gets_no_verdict(clients):
    calls = itertools.count()

    def handler(db, _who):
        for _ in range(next(calls) % 5 + 1):
            db("SELECT * FROM account")

    with pytest.raises(fencepost.Inconclusive, match="the actors do not repeat themselves"):
        clients.race(handler)


def test_a_warm_cache_is_no_error(clients):
    cache = {}

    def handler(db, who):
        increment_atomically(db, who)
        key = (who, db.value("SELECT balance FROM account WHERE id = 1"))
        if key not in cache:
            cache[key] = db("SELECT * FROM purchase")

    assert clients.race(handler, check=lambda: True).complete


def test_a_cache_that_only_a_race_fills_is_no_error(clients):
    cache = {}

    def handler(db, who):
        if db.value("SELECT balance FROM account WHERE id = 1") == 101 and not cache:
            cache["halfway"] = db("SELECT * FROM purchase")
        increment_atomically(db, who)
        increment_atomically(db, who)

    assert clients.race(handler).complete
    assert cache


def test_a_random_choice_is_not_taken_for_a_cache(clients):
    choices = itertools.chain([True], [False] * 11, itertools.cycle([True, False, False]))

    def handler(db, who):
        if next(choices):
            db("SELECT * FROM line")
        db(f"SELECT * FROM purchase WHERE who = '{who}'")

    with pytest.raises(fencepost.Inconclusive, match="the actors do not repeat themselves"):
        clients.race(handler)


def test_state_in_memory_does_not_hide_a_race(clients):
    done = set()

    def handler(db, who):
        if who not in done:
            done.add(who)
            increment(db, who)

    def reading_handler(db, who):
        db("SELECT * FROM line")
        handler(db, who)

    with pytest.raises(fencepost.Inconclusive, match=r"only in its first run: .* with reset="):
        clients.race(handler)
    done.clear()
    with pytest.raises(fencepost.Inconclusive, match="only the first run changed account"):
        clients.race(reading_handler)
    done.clear()
    assert clients.race(reading_handler, unchecked=["account"]).unchecked == ("account",)
    assert found(clients, handler, reset=done.clear).anomaly == "lost update (P4)"


def test_a_failure_that_does_not_repeat_is_inconclusive(clients):
    complaints = iter([False])

    def check():
        return balance(clients) == 102 or next(complaints, True)

    with pytest.raises(fencepost.Inconclusive, match="failed once, but not when it was replayed"):
        clients.race(increment, check=check)


def test_races_cannot_be_nested(clients):
    with pytest.raises(fencepost.Inconclusive, match="another race is running"):
        clients.race(lambda _db, _who: clients.race(increment))


# Volatile values


def test_volatile_values_are_masked_and_named(clients):
    nonces = itertools.count()

    def buy(db, who):
        now = datetime.now(UTC)
        note = f'{{"trace": "{uuid.uuid4()}", "at": "{now}", "nonce": {next(nonces)}, "items": 1}}'
        number = db.value(f"INSERT INTO purchase (who, note) VALUES ('{who}', '{note}') RETURNING id")
        db(f"INSERT INTO line (purchase_id, who) VALUES ({number}, '{who}')")
        return {"token": secrets.token_urlsafe(), "at": now.timestamp(), "ok": True}

    report = clients.race(buy)
    assert report.complete
    assert report.masked == (
        "purchase.note.at (in part)",
        "purchase.note.nonce",
        "purchase.note.trace (in part)",
        *(f"result.{key} of {actor} (in part)" for key in ("at", "token") for actor in "AB"),
    )
    assert "masked as volatile: purchase.note.at" in str(report)


def test_a_clock_that_first_ticks_during_the_search_raises_no_alarm(clients):
    calls = itertools.count()

    def handler(db, who):
        second = 0 if next(calls) < 8 else 1  # the serial orders take eight calls
        db(f"INSERT INTO purchase (who, note) VALUES ('{who}', '{second}')")
        increment_atomically(db, who)

    assert clients.race(handler).masked == ("purchase.note",)


def test_a_reference_to_the_other_new_row_is_not_masked(clients):
    def buy(db, who):
        db(f"INSERT INTO purchase (who) VALUES ('{who}')")
        number = db.value("SELECT max(id) FROM purchase")
        db(f"INSERT INTO line (purchase_id, who) VALUES ({number}, '{who}')")

    assert found(clients, buy).diagnostic.difference.subject == "line holds"


@pytest.mark.parametrize("make_token", [secrets.token_urlsafe, uuid.uuid4])
def test_a_token_that_is_overwritten_is_not_masked(clients, make_token):
    def get_or_create_token(db, _who):
        token = db.value("SELECT note FROM account WHERE id = 1")
        if token is None:
            token = str(make_token())
            db(f"UPDATE account SET note = '{token}' WHERE id = 1")
        return token

    assert found(clients, get_or_create_token).anomaly == "lost update (P4)"


def test_a_lost_extension_of_a_deadline_is_not_masked(clients):
    def extend(db, _who):
        note = db.value("SELECT note FROM account WHERE id = 1")
        start = datetime.fromisoformat(note) if note else datetime.now(UTC)
        db(f"UPDATE account SET note = '{start + timedelta(days=30)}' WHERE id = 1")

    difference = found(clients, extend).diagnostic.difference
    assert (difference.actual, difference.expected) == ("(id=1, note=<now+30d>)", ("(id=1, note=<now+60d>)",))


@pytest.mark.parametrize("template", ['{{"count": {count}, "token": "{token}"}}', "count {count} token {token}"])
def test_a_token_does_not_mask_the_text_around_it(clients, template):
    def count_up(db, _who):
        count = 2 if db.value("SELECT note FROM account WHERE id = 1") else 1
        db(f"UPDATE account SET note = '{template.format(count=count, token=secrets.token_hex())}' WHERE id = 1")

    assert found(clients, count_up).anomaly == "lost update (P4)"


def test_one_volatile_row_does_not_mask_its_column(clients):
    noise = itertools.count(1000)

    def handler(db, who):
        increment(db, who)
        db(f"UPDATE account SET balance = {next(noise)} WHERE id = 2")

    assert found(clients, handler).anomaly == "lost update (P4)"


def test_random_values_that_are_equal_by_chance_raise_no_alarm(clients):
    dice = itertools.chain([1, 2, 2, 1, 3, 3, 3, 3], iter(partial(Random(0).randint, 1, 6), None))

    def handler(db, who):
        db(f"INSERT INTO purchase (who, note) VALUES ('{who}', '{next(dice)}')")
        increment_atomically(db, who)

    assert clients.race(handler).masked == ("purchase.note",)


def test_a_rowid_that_an_actor_chooses_is_compared(clients):
    def handler(db, who):
        increment_atomically(db, who)
        db("INSERT OR IGNORE INTO purchase (id) SELECT balance FROM account WHERE id = 1")

    assert found(clients, handler).diagnostic.difference.actual.startswith("(id=102")


def lines_of(db):
    return json.loads(db.value("SELECT note FROM account WHERE id = 1") or "{}")


@pytest.mark.parametrize("prefix", ["li_", "", "-"])
def test_random_keys_are_values(clients, prefix):
    random = Random(0)

    def add(db, who):
        lines = lines_of(db) | {prefix + random.randbytes(6).hex(): {"who": who}}
        db(f"UPDATE account SET note = '{json.dumps(lines)}' WHERE id = 1")
        return lines

    def add_with_lock(db, who):
        with db.transaction("IMMEDIATE"):
            return add(db, who)

    report = clients.race(add_with_lock)
    assert [place for place in report.masked if place.startswith("account")] == [
        "account.note (its order)",
        "account.note[*][0] (in part)",
    ]
    assert found(clients, add).anomaly == "lost update (P4)"


@pytest.mark.parametrize("columns", ["note, who", "who", "note"])
def test_a_list_that_is_sorted_by_random_values_is_compared_without_its_order(clients, columns):
    random = Random(0)

    def buy(db, who):
        db(f"INSERT INTO purchase (who, note) VALUES ('{who}', '{uuid.UUID(bytes=random.randbytes(16))}')")
        return db(f"SELECT {columns} FROM purchase ORDER BY note")

    def buy_with_lock(db, who):
        with db.transaction("IMMEDIATE"):
            return buy(db, who)

    assert any(place.endswith("(its order)") for place in clients.race(buy_with_lock).masked)
    assert found(clients, buy).diagnostic.difference.subject == "the results are"


def test_the_order_of_a_list_with_random_values_counts_if_it_is_steady(clients):
    def buy(db, who):
        entry = f"json_array('{who}', '{uuid.uuid4()}')"
        db(f"UPDATE account SET note = json_insert(coalesce(note, '[]'), '$[#]', {entry}) WHERE id = 1")
        return db.value("UPDATE account SET balance = balance + 1 WHERE id = 1 RETURNING balance")

    assert found(clients, buy).diagnostic.difference.subject == "account holds"


def test_results_of_varying_structure_need_a_check(clients):
    calls = itertools.count()

    def handler(db, who):
        increment_atomically(db, who)
        return [0] * next(calls)

    with pytest.raises(fencepost.Inconclusive, match="state an invariant with check="):
        clients.race(handler)


def test_a_result_that_is_changed_later_is_compared_as_it_was(clients):
    results = {"ann": [], "bob": []}

    def handler(db, who):
        increment_atomically(db, who)
        results[who][:] = db("SELECT balance FROM account WHERE id = 1")
        return results[who]

    assert found(clients, handler).diagnostic.difference.actual == "A: (102), B: (102)"


# Resources


@pytest.mark.essential
def test_ctrl_c_restores_the_database(clients):
    threads = threading.active_count()
    calls = itertools.count()

    def handler(db, who):
        increment_atomically(db, who)
        if next(calls) == 12:
            os.kill(os.getpid(), signal.SIGINT)
        increment_with_lock(db, who)

    with pytest.raises(KeyboardInterrupt):
        clients.race(handler)
    assert balance(clients) == 100
    assert threading.active_count() == threads
    assert clients.race(increment_with_lock).complete


def test_a_wait_with_a_timeout_is_recognized_while_the_time_is_frozen(clients):
    lock = threading.Lock()

    def handler(db, who):
        assert lock.acquire(timeout=10)
        increment(db, who)
        lock.release()

    with freezegun.freeze_time("2020-01-01"):
        assert clients.race(handler).complete


def test_executions_are_not_kept(clients):
    schedules = itertools.count()
    kept = []

    def handler(db, who):
        for _ in range(4):
            increment_atomically(db, who)

    def count_executions():
        if next(schedules) in (20, 70):
            gc.collect()
            kept.append(sum(type(each) is Execution for each in gc.get_objects()))

    clients.race(handler, reset=count_executions)
    early, late = kept
    assert late <= early


def test_a_retry_runs_only_after_its_actor_has_failed(clients):
    db = clients.of_actors[0]

    def transfer(*, fails):
        db("UPDATE account SET balance = balance - 10 WHERE id = 1")
        if fails:
            raise ConnectionError
        db("UPDATE account SET balance = balance + 10 WHERE id = 2")

    def transfer_atomically(*, fails):
        with db.transaction():
            transfer(fails=fails)

    def race(function):
        return fencepost.race(
            partial(function, fails=True), retry=partial(function, fails=False), check=lambda: balance(clients) == 90
        )

    with pytest.raises(fencepost.RaceFound, match="if A fails halfway, and B tries again") as raised:
        race(transfer)
    assert raised.value.diagnostic.kind is Kind.FAILED_RECOVERY
    assert "schedule=" not in str(raised.value)
    assert race(transfer_atomically).schedules == 1

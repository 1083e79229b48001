"""Refusals, lock waits and the names of anomalies, on PostgreSQL."""

import asyncio
import datetime as dt
import secrets
import threading
import time
import uuid
from contextlib import closing
from functools import partial

import asyncpg
import psycopg
import psycopg_pool
import pytest

import fencepost
from fencepost import Refusal
from tests.races.clients import Client, postgres_clients

pytestmark = pytest.mark.slow

SEED = """
CREATE TABLE account (id int PRIMARY KEY, balance int);
CREATE TABLE member (id serial PRIMARY KEY, email text UNIQUE, nick text);
CREATE TABLE purchase (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, who text, token text, epoch bigint,
    ref uuid DEFAULT gen_random_uuid(), at timestamptz DEFAULT clock_timestamp(), extra jsonb
);
CREATE TABLE line (id serial PRIMARY KEY, purchase_id bigint REFERENCES purchase, who text);
INSERT INTO account VALUES (1, 100), (2, 100);
"""


@pytest.fixture
def url():
    with fencepost.postgres() as url:
        yield url


@pytest.fixture
def clients(url):
    with postgres_clients(url) as clients:
        clients.own(SEED)
        yield clients
        assert clients.own("SELECT * FROM account") == [(1, 100), (2, 100)]
        assert clients.own("INSERT INTO member DEFAULT VALUES RETURNING id") == [(1,)]


def found(clients, *handlers, **options):
    with pytest.raises(fencepost.RaceFound) as raised:
        clients.race(*handlers, **options)
    return raised.value


def increment(db, _who):
    balance = db.value("SELECT balance FROM account WHERE id = 1")
    db(f"UPDATE account SET balance = {balance + 1} WHERE id = 1")


def get_or_create(db, _who):
    member = db.value("SELECT id FROM member WHERE email = 'a@b'")
    return member or db.value("INSERT INTO member (email) VALUES ('a@b') RETURNING id")


# Generated values


def test_volatile_values_raise_no_alarm(clients):
    def buy(db, who):
        token = secrets.token_urlsafe()
        values = f"""'{who}', '{token}', {int(time.time())}, '{{"trace": "{uuid.uuid4()}"}}'"""
        number = db.value(f"INSERT INTO purchase (who, token, epoch, extra) VALUES ({values}) RETURNING id")
        line = db.value(f"INSERT INTO line (purchase_id, who) VALUES ({number}, '{who}') RETURNING id")
        db("SELECT id FROM purchase ORDER BY id")  # so that both orders of the ids are explored
        db("SELECT id FROM line ORDER BY id")
        return {
            "text": f"purchase {number}",
            "lines": [line],
            "token": token,
            "at": dt.datetime.now(dt.UTC),
        }

    report = clients.race(buy)
    assert report.complete
    assert report.schedules > 2
    assert all(place.endswith("(in part)") for place in report.masked)


def test_a_reference_to_the_other_new_row_is_not_masked(clients):
    def buy(db, who):
        db(f"INSERT INTO purchase (who) VALUES ('{who}')")
        number = db.value("SELECT max(id) FROM purchase")
        db(f"INSERT INTO line (purchase_id, who) VALUES ({number}, '{who}')")

    assert found(clients, buy).diagnostic.difference.subject == "line holds"


def test_the_ids_of_two_equal_rows_are_told_apart(clients):
    def buy(db, _who):
        db("INSERT INTO purchase (who) VALUES ('ann')")
        return db.value("SELECT max(id) FROM purchase")

    assert str(found(clients, buy).diagnostic.difference) == (
        "the results are A: <new1>, B: <new1>; a serial order gives A: <new1>, B: <new2>"
    )


def test_an_id_is_recognized_within_a_text_and_a_key(clients):
    def buy(db, who):
        number = db.value("SELECT nextval('line_id_seq')")
        extra = f"jsonb_build_object('line{number}', 1)"
        db(f"INSERT INTO purchase (who, token, extra) VALUES ('{who}', '2027{number:010}', {extra})")
        return db.value("UPDATE account SET balance = balance - 1 WHERE id = 1 RETURNING balance")

    assert clients.race(buy, schedule="ABBBAA").complete


def test_a_large_number_is_not_taken_for_an_id(clients):
    def deposit(db, _who):
        balance = db.value("SELECT balance FROM account WHERE id = 1")
        db(f"UPDATE account SET balance = {max(balance, 750_000_000) + 1} WHERE id = 1")

    assert found(clients, deposit).diagnostic.difference.actual == "(id=1, balance=750000001)"


def test_the_order_of_generated_ids_counts_if_check_reads_it(clients):
    def join_twice(db, who):
        db(f"INSERT INTO member (email, nick) VALUES ('{who}1', '{who}')")
        db(f"INSERT INTO member (email, nick) VALUES ('{who}2', '{who}')")

    def first_two_are_of_one_user():
        first, second, *_ = clients.own("SELECT nick FROM member ORDER BY id")
        return first == second

    assert clients.race(join_twice).schedules == 1
    assert "check returned False" in str(found(clients, join_twice, check=first_two_are_of_one_user))


# Refusals


def test_a_clean_unique_violation_is_counted_or_forbidden(clients):
    report = clients.race(get_or_create)
    assert report.complete
    assert report.refusals.keys() == {Refusal.UNIQUE_VIOLATION}
    assert "with a clean refusal (unique violation)" in str(report)
    error = found(clients, get_or_create, tolerate=())
    assert error.anomaly == "unhandled refusal"
    assert "fails with the error 'unique violation'" in str(error)


def test_half_a_request_is_a_failure(clients):
    def sign_up(db, _who):
        if not db.value("SELECT id FROM member WHERE email = 'a@b'"):
            db("UPDATE account SET balance = balance + 10 WHERE id = 1")
            db("INSERT INTO member (email) VALUES ('a@b')")

    error = found(clients, sign_up)
    assert error.anomaly == "partial commit"
    assert "but its write to account stays" in str(error)
    assert "COMMIT" not in str(error)
    assert "UPDATE account" in error.diagnostic.location.source


def test_a_caught_error_must_reach_the_caller(clients):
    def responding(response):
        def handler(db, who):
            try:
                with db.transaction("ISOLATION LEVEL REPEATABLE READ"):
                    increment(db, who)
            except psycopg.errors.SerializationFailure:
                return response
            return "ok"

        return handler

    assert found(clients, responding("ok")).anomaly == "swallowed error"
    assert clients.race(responding("try again")).refusals.keys() == {Refusal.SERIALIZATION_FAILURE}


def test_a_retry_is_correct(clients):
    def handler(db, who):
        try:
            with db.transaction("ISOLATION LEVEL SERIALIZABLE"):
                increment(db, who)
        except psycopg.errors.SerializationFailure:
            handler(db, who)

    report = clients.race(handler)
    assert report.complete
    assert not report.refusals


def test_each_actor_gets_to_be_the_victim_of_a_deadlock(clients):
    victims = set()

    def transfer(db, who):
        try:
            with db.transaction():
                for account in (1, 2) if who == "ann" else (2, 1):
                    db(f"UPDATE account SET balance = balance + 1 WHERE id = {account}")
        except psycopg.errors.DeadlockDetected:
            victims.add(who)
            raise

    assert clients.race(transfer).complete
    assert victims == {"ann", "bob"}
    message = str(found(clients, transfer, tolerate=()))
    assert "fails with the error 'deadlock'" in message
    assert "(waits for a lock)" in message
    assert "... continues -> error: deadlock" in message


# Names


def test_an_oversell_is_not_called_a_lost_update(clients):
    def withdraw(db, _who):
        if db.value("SELECT balance FROM account WHERE id = 1") >= 100:
            db("UPDATE account SET balance = balance - 100 WHERE id = 1")

    assert found(clients, withdraw).anomaly == "check-then-act"


def test_a_double_claim_needs_a_lock_wait(clients):
    def claim(lock):
        job = f"SELECT id FROM account WHERE balance = 100 ORDER BY id LIMIT 1 {lock}"
        return lambda db, _who: db.value(f"UPDATE account SET balance = 0 WHERE id = ({job}) RETURNING id")

    assert found(clients, claim("")).anomaly == "stale subquery"
    assert clients.race(claim("FOR UPDATE SKIP LOCKED")).complete


def test_a_transfer_without_a_transaction_is_seen_halfway(clients):
    def transfer(db, _who):
        db("UPDATE account SET balance = balance - 10 WHERE id = 1")
        db("UPDATE account SET balance = balance + 10 WHERE id = 2")

    error = found(clients, transfer, lambda db, _: db.value("SELECT sum(balance) FROM account"))
    assert error.anomaly == "read between two commits"
    assert str(error.diagnostic.difference) == "the results are B: 190; a serial order gives B: 200"


@pytest.mark.parametrize("has_parameter", [False, True])
def test_one_statement_in_autocommit_is_not_atomic(clients, has_parameter):
    def claim(db, who):
        sql = "INSERT INTO member (email, nick) SELECT {}, 'x' WHERE NOT EXISTS (SELECT 1 FROM member WHERE nick = 'x')"
        if has_parameter:
            db.connection.execute(sql.format("%s"), [who])
        else:
            db(sql.format(f"'{who}'"))

    assert found(clients, claim).anomaly == "write skew on a predicate (G2)"


def test_a_trigger_may_do_anything_so_its_race_gets_no_name(clients):
    clients.own("""
        CREATE FUNCTION charge() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN UPDATE account SET balance = balance - 10; RETURN NEW; END';
        CREATE TRIGGER charge AFTER INSERT ON member FOR EACH ROW EXECUTE FUNCTION charge()
    """)
    error = found(clients, increment, lambda db, _: db("INSERT INTO member (email) VALUES ('b')"))
    assert error.anomaly == "race condition"


def test_copy(clients):
    def handler(db, who):
        if not db.value("SELECT count(*) FROM member"):
            with db.connection.cursor().copy("COPY member (email) FROM STDIN") as copy:
                copy.write_row([who])

    assert found(clients, handler).diagnostic.difference.subject == "member holds"


# Waits


def test_a_slow_statement_is_not_taken_for_a_wait(clients):
    def handler(db, who):
        with db.transaction():
            db("SELECT pg_sleep(0.02), balance FROM account WHERE id = 1 FOR UPDATE")
            increment(db, who)

    assert clients.race(handler).complete


def test_advisory_locks_of_a_session(clients):
    def handler(db, who):
        db("SELECT pg_advisory_lock(1)")
        increment(db, who)
        db("SELECT pg_advisory_unlock(1)")

    assert clients.race(handler).complete


def test_a_lock_in_memory_must_be_held_until_the_commit(clients):
    lock = threading.Lock()

    def commit_within(db, who):
        with lock, db.transaction():
            increment(db, who)

    def commit_afterwards(db, who):
        with db.transaction(), lock:
            increment(db, who)

    assert clients.race(commit_within).complete
    assert found(clients, commit_afterwards).anomaly == "lost update (P4)"


def test_a_cycle_through_a_lock_in_memory_and_a_row_lock(clients, monkeypatch):
    monkeypatch.setattr("fencepost.schedules.scheduler.LOCK_GRACE_S", 0.05)
    lock = threading.Lock()

    def handler(db, who):
        with db.transaction():
            if who == "ann":
                db("UPDATE account SET balance = 0 WHERE id = 1")
                db("SELECT 1 FROM member")
            with lock:
                db("UPDATE account SET balance = 1 WHERE id = 1")

    assert found(clients, handler).anomaly == "undetected deadlock"


@pytest.mark.usefixtures("clients")
def test_a_pool_of_one_connection(url):
    def handler():
        with pool.connection() as connection:
            (balance,) = connection.execute("SELECT balance FROM account WHERE id = 1").fetchone()
            connection.execute("UPDATE account SET balance = %s WHERE id = 1", [balance + 1])

    with psycopg_pool.ConnectionPool(url, min_size=1, max_size=1) as pool:
        pool.wait()
        assert fencepost.race(handler, handler).complete


@pytest.mark.usefixtures("clients")
def test_coroutines_share_a_pool_on_the_loop_of_the_test(url):
    async def handler(pool):
        balance = await pool.fetchval("SELECT balance FROM account WHERE id = 1")
        await pool.execute("UPDATE account SET balance = $1 WHERE id = 1", balance + 1)

    async def check(pool):
        return await pool.fetchval("SELECT balance FROM account WHERE id = 1") == 102

    async def main():
        async with asyncpg.create_pool(url, min_size=2, max_size=2) as pool:
            actor = partial(handler, pool)
            loop = asyncio.get_running_loop()
            await asyncio.to_thread(fencepost.race, actor, actor, check=partial(check, pool), loop=loop)

    with pytest.raises(fencepost.RaceFound, match="lost update") as raised:
        asyncio.run(main())
    assert "UPDATE account" in raised.value.diagnostic.location.source


def test_three_actors_in_a_queue_of_locks(clients):
    def handler(db, _who):
        with db.transaction():
            db("UPDATE account SET balance = balance + 1 WHERE id = 1")
            db("UPDATE account SET balance = balance + 1 WHERE id = 2")

    assert clients.race(handler, handler, handler).complete


@pytest.mark.usefixtures("clients")
def test_a_missing_commit_is_inconclusive(url):
    def handler():
        with closing(psycopg.connect(url)) as connection:
            increment(Client(connection), "ann")

    with pytest.raises(fencepost.Inconclusive, match="returns without committing its writes to account"):
        fencepost.race(handler, handler)


@pytest.mark.usefixtures("clients")
def test_an_actor_that_only_backs_out_without_a_rollback_gives_a_warning(url):
    def handler():
        with closing(psycopg.connect(url)) as connection:
            update = "UPDATE account SET balance = balance - 100 WHERE id = 1 RETURNING balance"
            if connection.execute(update).fetchone()[0] >= 0:
                connection.commit()

    with pytest.warns(fencepost.RaceWarning, match="returns without committing its writes"):
        fencepost.race(handler, handler)


def test_actors_on_another_database_get_no_verdict(clients):
    with fencepost.postgres(), pytest.raises(fencepost.Inconclusive, match="actor A never reached the database"):
        clients.race(lambda db, _: db("SELECT * FROM account"))


@pytest.mark.usefixtures("clients")
def test_a_time_in_an_asyncpg_record_does_not_hide_its_other_columns(url):
    async def deposit():
        connection = await asyncpg.connect(url)
        try:
            await connection.execute("UPDATE account SET balance = balance + 1 WHERE id = 1")
            return await connection.fetchrow("SELECT balance, clock_timestamp() AS at FROM account WHERE id = 1")
        finally:
            await connection.close()

    with pytest.raises(fencepost.RaceFound, match=r"A: \(balance=102\), B: \(balance=102\)"):
        fencepost.race(deposit, deposit)


def test_a_read_skew_within_one_table_names_it_once(clients):
    def read_twice(db, _who):
        return [db.value("SELECT balance FROM account WHERE id = 1") for _ in range(2)]

    assert "A reads account before B commits, and again afterwards" in str(found(clients, read_twice, increment))


@pytest.mark.parametrize(
    ("column_type", "keys"),
    [("int", [11, 12]), ("text", ["11", "b"]), ("uuid", [uuid.UUID(int=11), uuid.UUID(int=12)])],
)
def test_a_row_that_is_read_by_one_key_and_written_by_another_is_blamed_only_if_shared(clients, column_type, keys):
    clients.own(f"""
        CREATE TABLE wallet (id int PRIMARY KEY, owner {column_type} UNIQUE, credits int);
        INSERT INTO wallet VALUES (1, '{keys[0]}', 5), (2, '{keys[1]}', 5)
    """)

    def pay(owner, db, _who):
        [(wallet, balance)] = db(f"SELECT id, credits FROM wallet WHERE owner = '{owner}'")
        db(f"UPDATE wallet SET credits = {balance - 1} WHERE id = {wallet}")

    def book_last_seat(owner, db, who):
        db("BEGIN")
        if db.value("SELECT count(*) FROM member") == 0:
            pay(owner, db, who)
            db(f"INSERT INTO member (nick) VALUES ('{who}')")
        db("COMMIT")

    error = found(clients, *(partial(book_last_seat, key) for key in keys), schedule="AAABBBBBB")
    assert "wallet" not in error.diagnostic.message
    assert "member" in error.diagnostic.message
    assert found(clients, partial(pay, keys[0])).anomaly == "lost update (P4)"


@pytest.mark.parametrize("value", ["balance - 100", 'COALESCE("account"."balance", 0) - 100'])
def test_a_relative_update_overwrites_nothing(clients, value):
    def withdraw(db, _who):
        if db.value("SELECT balance FROM account WHERE id = 1") >= 100:
            db(f"UPDATE account SET balance = ({value}) WHERE id = 1")

    assert found(clients, withdraw).anomaly == "check-then-act"

"""Drivers behave through the proxy as they do without it, and the observer sees their statements."""

import asyncio
import datetime as dt
import io
import threading
import uuid
from contextlib import closing, suppress
from decimal import Decimal

import asyncpg
import psycopg
import psycopg2
import pytest

from fencepost.postgres_proxy.exchange import MAX_HELD_BYTES, Exchange
from tests.postgres_proxy.observers import DRIVERS, TIMEOUT_S, connect_pg8000, fetch

each_driver = pytest.mark.parametrize("connect", DRIVERS.values(), ids=DRIVERS)
SLEEP = "SELECT pg_sleep(100)"


def count_items(admin):
    return admin.execute("SELECT count(*) FROM item").fetchone()[0]


@each_driver
def test_each_statement_is_first_once_and_executes_once(connect, url, recorder):
    with closing(connect(url)) as connection:
        for number in range(8):  # psycopg starts to prepare a statement after five executions
            assert fetch(connection, "SELECT %s::int, %s::text", number, "it's") == [(number, "it's")]
    selects = [exchange for exchange in recorder.exchanges if exchange.sql.startswith("SELECT")]
    assert sum(exchange.is_first for exchange in selects) == 8
    executed = [exchange for exchange in selects if exchange.executes]
    assert [exchange.text.replace("'7'", "7") for exchange in executed][-1] == "SELECT 7::int, 'it''s'::text"
    assert [exchange.result.summary for exchange in executed] == [f"{number}, it's" for number in range(8)]


@each_driver
def test_an_error_reaches_the_client_and_the_observer(connect, url, recorder):
    with closing(connect(url)) as connection, pytest.raises(Exception, match="does not exist"):
        fetch(connection, "SELECT %s::int FROM missing", 1)
    (failed,) = (exchange for exchange in recorder.exchanges if exchange.result.error)
    assert (failed.result.sqlstate, failed.result.error) == ("42P01", 'relation "missing" does not exist')


@each_driver
def test_huge_parameters_and_results(connect, url):
    text = "x" * (MAX_HELD_BYTES + 1)
    with closing(connect(url)) as connection:
        assert fetch(connection, "SELECT %s::text FROM generate_series(1, 2)", text) == [(text,), (text,)]


def test_an_endless_result_is_streamed(url):
    with psycopg.connect(url, autocommit=True) as connection:
        rows = connection.cursor().stream("SELECT repeat('x', 100000), generate_series(1, 1e9::int)")
        assert next(rows)[1] == 1
        rows.close()
        assert connection.execute("SELECT 1").fetchall() == [(1,)]


@pytest.mark.parametrize(
    ("type_name", "value"),
    [
        ("bool", True),
        ("int2", -3),
        ("int8", 2**62),
        ("float8", -1.5e-30),
        ("numeric", Decimal("-12345678.00900")),
        ("numeric", Decimal("1e20")),
        ("numeric", Decimal("0.00")),
        ("text", "naïve 'quoted' \\"),
        ("bytea", b"\0'\xff"),
        ("uuid", uuid.UUID(int=7)),
        ("jsonb", '{"a": 1}'),
        ("date", dt.date(1999, 12, 31)),
        ("timestamptz", dt.datetime(2024, 2, 29, 1, 2, 3, 4, tzinfo=dt.UTC)),
        ("interval", dt.timedelta(days=-2, microseconds=5)),
        ("int4[]", [1, None, -2]),
        ("text[]", ["a b", 'c"', "null", ""]),
        ("text", None),
    ],
)
def test_the_literal_of_a_binary_parameter_means_the_same(type_name, value, url, recorder):
    async def round_trip():
        connection = await asyncpg.connect(url, statement_cache_size=0)
        await connection.fetchval(f"SELECT $1::{type_name}", value)
        result = await connection.fetchval(recorder.executed[-1])
        await connection.close()
        return result

    assert asyncio.run(round_trip()) == value


def test_statements_are_decoded_in_the_encoding_of_the_client(url, recorder):
    with psycopg.connect(url, client_encoding="WIN1252") as connection:
        assert fetch(connection, "SELECT 'é', %s::text", "€") == [("é", "€")]
    assert "SELECT 'é', '€'::text" in recorder.executed


def test_a_simple_query_with_several_statements_is_one_exchange(url, recorder):
    with psycopg.connect(url, autocommit=True) as connection:
        cursor = connection.execute("BEGIN; SELECT 1; SELECT 2")
        assert [cursor.nextset() and cursor.fetchall() for _ in range(2)] == [[(1,)], [(2,)]]
        (exchange,) = recorder.exchanges
    assert exchange.result.in_transaction


def test_a_pipeline_is_seen_statement_by_statement(url, recorder):
    with psycopg.connect(url, autocommit=True) as connection, connection.pipeline():
        statements = ["BEGIN", "SAVEPOINT a", "ROLLBACK TO a", "COMMIT", "INSERT INTO item VALUES (1)"]
        for statement in statements:
            connection.execute(statement)
        assert connection.execute("SELECT count(*) FROM item").fetchall() == [(1,)]
    assert recorder.executed == [*statements, "SELECT count(*) FROM item", "COMMIT"]
    open_afterwards = [exchange.result.in_transaction for exchange in recorder.exchanges]
    assert open_afterwards == [True, True, True, False, True, True, False]
    assert recorder.exchanges[-1].is_automatic_commit


def test_an_error_aborts_the_rest_of_a_pipeline(url, recorder, admin):
    async def insert():
        connection = await asyncpg.connect(url)
        with pytest.raises(asyncpg.DivisionByZeroError):
            await connection.executemany("INSERT INTO item VALUES (6 / $1)", [(1,), (0,), (2,)])
        assert await connection.fetchval("SELECT 1") == 1
        await connection.close()

    asyncio.run(insert())
    assert recorder.executed == ["INSERT INTO item VALUES (6 / 1)", "INSERT INTO item VALUES (6 / 0)", "SELECT 1"]
    assert count_items(admin) == 0


def test_executemany_that_fills_the_buffers_in_both_directions(url, admin):
    async def insert():
        async with await psycopg.AsyncConnection.connect(url) as connection:
            rows = [(number, "x" * 50_000) for number in range(200)]
            await connection.cursor().executemany("INSERT INTO item VALUES (%s, %s) RETURNING *", rows)

    asyncio.run(insert())
    assert count_items(admin) == 200


def test_cursors_on_the_server(url, recorder):
    with psycopg.connect(url) as connection, connection.cursor("numbers") as cursor:
        cursor.execute("SELECT generate_series(1, %s)", [250])
        assert len(list(cursor)) == 250

    async def read_portal():
        connection = await asyncpg.connect(url)
        async with connection.transaction():
            rows = [row async for row in connection.cursor("SELECT generate_series(1, $1::int)", 5, prefetch=2)]
        await connection.close()
        return len(rows)

    assert asyncio.run(read_portal()) == 5
    assert recorder.executed.count("SELECT generate_series(1, 5::int)") == 3


def copy_with_psycopg(url, data):
    with psycopg.connect(url) as connection:
        with connection.cursor().copy("COPY item FROM STDIN") as copy:
            copy.write(data)
        with connection.cursor().copy("COPY item TO STDOUT") as copy:
            return b"".join(copy)


def copy_with_psycopg2(url, data):
    output = io.BytesIO()
    with closing(psycopg2.connect(url)) as connection:
        connection.cursor().copy_expert("COPY item FROM STDIN", io.BytesIO(data))
        connection.cursor().copy_expert("COPY item TO STDOUT", output)
    return output.getvalue()


def copy_with_pg8000(url, data):
    output = io.BytesIO()
    with closing(connect_pg8000(url)) as connection:
        connection.execute_unnamed("COPY item FROM STDIN", stream=io.BytesIO(data))
        connection.execute_unnamed("COPY item TO STDOUT", stream=output)
    return output.getvalue()


def copy_with_asyncpg(url, data):
    async def copy():
        output = io.BytesIO()
        connection = await asyncpg.connect(url)
        try:
            await connection.copy_to_table("item", source=io.BytesIO(data))
            await connection.copy_from_table("item", output=output)
        finally:
            await connection.close()
        return output.getvalue()

    return asyncio.run(copy())


@pytest.mark.parametrize("copy", [copy_with_psycopg, copy_with_psycopg2, copy_with_pg8000, copy_with_asyncpg])
def test_copy(copy, url):
    data = b"".join(b"%d\t%s\n" % (number, b"x" * 500) for number in range(2000))
    with pytest.raises(Exception, match="invalid input syntax"):
        copy(url, b"one\tx\n" + data)
    assert copy(url, data) == data


def test_notifications_and_notices(url, admin):
    notices = []
    with psycopg.connect(url, autocommit=True) as connection:
        connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        connection.execute("DO $$ BEGIN RAISE NOTICE 'hello'; END $$")
        connection.execute("LISTEN jobs")
        admin.execute("NOTIFY jobs, 'a'")
        assert [each.payload for each in connection.notifies(timeout=TIMEOUT_S, stop_after=1)] == ["a"]
    assert notices == ["hello"]


def test_large_objects(url):
    with closing(psycopg2.connect(url)) as connection:
        large_object = connection.lobject(mode="rwb")
        large_object.write(b"data")
        large_object.seek(0)
        assert large_object.read() == b"data"


def when_asleep(admin, action):
    """Start a thread that acts once the server runs ``SLEEP``."""

    def wait_and_act():
        while not admin.execute("SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'").rowcount:
            pass
        action()

    thread = threading.Thread(target=wait_and_act)
    thread.start()
    return thread


@pytest.mark.parametrize(
    ("driver", "method"), [("psycopg", "cancel_safe"), ("psycopg", "cancel"), ("psycopg2", "cancel")]
)
def test_cancel(driver, method, url, admin):
    with closing(DRIVERS[driver](url)) as connection:
        thread = when_asleep(admin, getattr(connection, method))
        with pytest.raises(Exception, match="canceling statement due to user request"):
            fetch(connection, SLEEP)
        thread.join()


@each_driver
def test_the_server_ends_the_session(connect, url, proxy, recorder, admin):
    connection = connect(url)
    (session,) = proxy.sessions
    thread = when_asleep(admin, lambda: admin.execute("SELECT pg_terminate_backend(%s)", [session.backend_pid]))
    with pytest.raises(Exception, match=r"terminating connection|closed|network error"):
        fetch(connection, SLEEP)
    thread.join()
    assert recorder.ended.get(timeout=TIMEOUT_S) is session
    assert recorder.exchanges[-1].result.sqlstate == "57P01"
    with suppress(Exception):
        connection.close()


def test_the_server_crashes(url, server, recorder):
    with psycopg.connect(url, autocommit=True) as connection:
        recorder.at("SELECT", lambda _exchange: server.crash())
        with pytest.raises(psycopg.OperationalError):
            connection.execute("SELECT pg_sleep(100)")
    server.wait_until_available()
    assert recorder.exchanges[-1].result.error


def test_a_statement_completes_if_its_client_disconnects(url, recorder, admin):
    connection = psycopg.connect(url, autocommit=True)
    recorder.at("INSERT", Exchange.send)
    with admin.transaction():
        admin.execute("LOCK item")
        connection.pgconn.send_query(b"INSERT INTO item VALUES (1)")
        assert recorder.has_acted.wait(TIMEOUT_S)
        connection.close()
    recorder.ended.get(timeout=TIMEOUT_S)
    assert count_items(admin) == 1


def test_a_copy_is_rolled_back_if_its_client_disconnects(url, recorder, admin):
    connection = psycopg.connect(url, autocommit=True)
    connection.pgconn.send_query(b"COPY item FROM STDIN")
    while connection.pgconn.is_busy():
        connection.pgconn.consume_input()
    connection.pgconn.put_copy_data(b"1\tx\n")
    connection.close()
    recorder.ended.get(timeout=TIMEOUT_S)
    assert count_items(admin) == 0

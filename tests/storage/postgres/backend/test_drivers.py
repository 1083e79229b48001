"""An incorrect and a correct program through each driver."""

import asyncio
import contextlib
import threading
from functools import partial
from urllib.parse import urlsplit

import asyncpg
import pg8000.dbapi
import psycopg
import psycopg2
import psycopg_pool
import pytest
import sqlalchemy
from sqlalchemy.ext.asyncio import create_async_engine

import fencepost

pytestmark = pytest.mark.slow

FOR_UPDATE = " FOR UPDATE"


@pytest.fixture(autouse=True)
def coupon(db):
    db.execute("CREATE TABLE coupon (id int PRIMARY KEY, uses int)")
    db.execute("CREATE TABLE redemption (id serial PRIMARY KEY, who text, at timestamp DEFAULT now())")
    db.execute("INSERT INTO coupon VALUES (1, 1)")
    yield
    assert db.execute("SELECT uses, (SELECT count(*) FROM redemption) FROM coupon").fetchall() == [(1, 0)]


def assert_both_verdicts(redeem, *, shows_lines=True):
    """``redeem`` takes the locking clause of its SELECT, and the name of a user."""
    with pytest.raises(fencepost.RaceFound) as found:
        fencepost.race(partial(redeem, "", "ann"), partial(redeem, "", "bob"))
    assert found.value.anomaly == "lost update (P4)"
    assert "SET uses = 0" in str(found.value)  # with the value of the parameter
    assert "test_drivers.py:" in str(found.value) or not shows_lines

    report = fencepost.race(partial(redeem, FOR_UPDATE, "ann"), partial(redeem, FOR_UPDATE, "bob"))
    assert report.complete


def redeem_dbapi(connection, lock, who):
    cursor = connection.cursor()
    cursor.execute("SELECT uses FROM coupon WHERE id = %s" + lock, (1,))
    (uses,) = cursor.fetchone()
    if uses > 0:  # otherwise the transaction stays open, and keeps its lock
        cursor.execute("UPDATE coupon SET uses = %s WHERE id = %s", (uses - 1, 1))
        cursor.execute("INSERT INTO redemption (who) VALUES (%s)", (who,))
        connection.commit()
    return uses > 0


def connect_pg8000(url):
    parts = urlsplit(url)
    return pg8000.dbapi.connect(
        parts.username, parts.hostname, parts.path[1:], parts.port, parts.password, ssl_context=False
    )


each_dbapi_driver = pytest.mark.parametrize(
    "connect", [psycopg2.connect, psycopg.connect, connect_pg8000], ids=["psycopg2", "psycopg", "pg8000"]
)


@each_dbapi_driver
def test_a_new_connection_for_each_call(url, connect):
    def redeem(lock, who):
        with contextlib.closing(connect(url)) as connection:
            return redeem_dbapi(connection, lock, who)

    assert_both_verdicts(redeem)


@each_dbapi_driver
def test_connections_that_outlast_the_race(url, connect):
    """After a few schedules, psycopg prepares its statements, and then only executes them."""
    with contextlib.closing(connect(url)) as ann, contextlib.closing(connect(url)) as bob:
        assert_both_verdicts(lambda lock, who: redeem_dbapi(ann if who == "ann" else bob, lock, who))


@pytest.mark.parametrize("pipeline", [contextlib.nullcontext, psycopg.Connection.pipeline], ids=["plain", "pipeline"])
def test_psycopg_pool(url, pipeline):
    def redeem(lock, who):
        with pool.connection() as connection, pipeline(connection):
            return redeem_dbapi(connection, lock, who)

    with psycopg_pool.ConnectionPool(url, min_size=3, check=psycopg_pool.ConnectionPool.check_connection) as pool:
        assert_both_verdicts(redeem)


def test_psycopg_async(url):
    async def redeem(lock, _who):
        async with await psycopg.AsyncConnection.connect(url) as connection:
            cursor = await connection.execute("SELECT uses FROM coupon WHERE id = %s" + lock, [1])
            (uses,) = await cursor.fetchone()
            await connection.execute("UPDATE coupon SET uses = %s WHERE id = 1", [uses - 1])

    assert_both_verdicts(redeem)


async def redeem_asyncpg(connection, lock, who):
    async with connection.transaction():
        uses = await connection.fetchval("SELECT uses FROM coupon WHERE id = $1" + lock, 1)
        if uses > 0:
            await connection.execute("UPDATE coupon SET uses = $1 WHERE id = $2", uses - 1, 1)
            await connection.executemany("INSERT INTO redemption (who) VALUES ($1)", [(who,), (who.upper(),)])
        return uses > 0


def test_asyncpg(url):
    async def redeem(lock, who):
        connection = await asyncpg.connect(url)
        try:
            return await redeem_asyncpg(connection, lock, who)
        finally:
            await connection.close()

    assert_both_verdicts(redeem)


@pytest.fixture
def run_on_loop():
    """A function that awaits a coroutine on one event loop in the background."""
    with contextlib.closing(asyncio.new_event_loop()) as loop:
        thread = threading.Thread(target=loop.run_forever)
        thread.start()
        yield lambda coroutine: asyncio.run_coroutine_threadsafe(coroutine, loop).result()
        loop.call_soon_threadsafe(loop.stop)
        thread.join()


def test_an_asyncpg_pool_that_the_actors_share(url, run_on_loop):
    async def create_pool():
        return await asyncpg.create_pool(url, min_size=2, max_size=2)

    async def redeem(lock, who):
        async with pool.acquire() as connection:
            return await redeem_asyncpg(connection, lock, who)

    pool = run_on_loop(create_pool())
    try:
        assert_both_verdicts(lambda lock, who: run_on_loop(redeem(lock, who)), shows_lines=False)
    finally:
        run_on_loop(pool.close())


def test_asyncpg_looks_up_a_type_only_on_a_new_connection(url, db, run_on_loop):
    db.execute("CREATE TYPE mood AS ENUM ('glad'); ALTER TABLE coupon ADD moods mood[] DEFAULT '{glad}'")

    async def use_up(connection):
        await connection.fetchval("UPDATE coupon SET uses = uses - 1 WHERE id = $1 RETURNING moods", 1)

    ann, bob = (run_on_loop(asyncpg.connect(url)) for _ in range(2))
    try:
        assert fencepost.race(lambda: run_on_loop(use_up(ann)), lambda: run_on_loop(use_up(bob))).complete
    finally:
        run_on_loop(ann.close())
        run_on_loop(bob.close())


def redeem_sqlalchemy(connection, lock, who):
    uses = connection.scalar(sqlalchemy.text("SELECT uses FROM coupon WHERE id = :id" + lock), {"id": 1})
    if uses > 0:
        connection.execute(sqlalchemy.text("UPDATE coupon SET uses = :uses WHERE id = 1"), {"uses": uses - 1})
        connection.execute(sqlalchemy.text("INSERT INTO redemption (who) VALUES (:who)"), {"who": who})
    return uses > 0


@pytest.mark.parametrize("driver", ["psycopg2", "psycopg", "pg8000"])
def test_sqlalchemy(url, driver):
    def redeem(lock, who):
        with engine.begin() as connection:
            return redeem_sqlalchemy(connection, lock, who)

    engine = sqlalchemy.create_engine(url.replace("postgresql", f"postgresql+{driver}"), pool_pre_ping=True)
    try:
        assert_both_verdicts(redeem)
    finally:
        engine.dispose()


def test_sqlalchemy_on_asyncpg(url):
    engine = create_async_engine(url.replace("postgresql", "postgresql+asyncpg"), poolclass=sqlalchemy.NullPool)

    async def redeem(lock, who):
        async with engine.begin() as connection:
            return await connection.run_sync(redeem_sqlalchemy, lock, who)

    assert_both_verdicts(redeem)

"""The failpoints that the proxy of a worker reports, and to which thread and line it attributes them."""

import asyncio
import contextlib
import linecache
import threading
from concurrent.futures import ThreadPoolExecutor

import asyncpg
import psycopg
import pytest

from fencepost.deployment.protocol import Board, FailpointResponse
from fencepost.gate.workers.callers import find_caller
from fencepost.program import worker_proxy
from tests.postgres_proxy.observers import DRIVERS, TIMEOUT_S

INSERT = "INSERT INTO item VALUES (%s)"


@pytest.fixture
def reports(proxy, monkeypatch):
    """The label and the caller of each failpoint."""
    reports = []

    def report(_kind, label, *, caller, **_):
        reports.append((label, caller))
        return FailpointResponse.RESUME

    monkeypatch.setattr(worker_proxy, "report_failpoint", report)
    proxy.observer = worker_proxy.WorkerObserver(Board(reports_statements=True), find_caller)
    return reports


def default_labels(reports):
    return [label for label, caller in reports if not caller.is_implicit]


def source(caller):
    return linecache.getline(caller.stack[0].path, caller.stack[0].line).strip()


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2", "pg8000"])
def test_all_drivers_have_the_same_labels(driver, url, reports):
    with contextlib.closing(DRIVERS[driver](url)) as connection:
        cursor = connection.cursor()
        cursor.execute(INSERT, [1])
        connection.commit()
        with pytest.raises(Exception, match="division by zero"):
            cursor.execute("DELETE FROM item WHERE id / 0 = 1")
        connection.rollback()
        cursor.execute("SELECT id FROM item")
        connection.commit()
    select = "SELECT id FROM item"
    assert default_labels(reports) == ["INSERT INTO item VALUES", "COMMIT", select, f"COMMIT of {select}"]


def test_a_comment_is_no_part_of_a_statement(url, reports, monkeypatch):
    steps = []
    monkeypatch.setattr(worker_proxy.THIS_WORKER_PROCESS, "on_step", lambda _kind, text, _caller: steps.append(text))
    statements = ["BEGIN", "SELECT id FROM item", "COMMIT", "LISTEN jobs"]
    with psycopg.connect(url, autocommit=True) as connection:
        for statement in statements:
            connection.execute(f"/* sent by a worker */ -- of the shop\n{statement}")
    assert default_labels(reports) == ["BEGIN", "SELECT id FROM item", "COMMIT of SELECT id FROM item", "LISTEN jobs"]
    assert steps == statements


def test_batches_cursors_and_an_explicit_begin(url, reports):
    with psycopg.connect(url, autocommit=True) as connection:
        connection.cursor().executemany(INSERT, [[1], [2], [3]])
        connection.execute("BEGIN")
        with connection.cursor("generated_name") as cursor:
            assert len(cursor.execute("SELECT id FROM item").fetchall()) == 3
        connection.rollback()
    assert default_labels(reports) == ["INSERT INTO item VALUES", "BEGIN", "SELECT id FROM item"]


@pytest.mark.parametrize("driver", ["psycopg", "psycopg2", "pg8000"])
def test_a_statement_is_attributed_to_its_thread(driver, url, reports):
    both_connected = threading.Barrier(2, timeout=TIMEOUT_S)

    def work(name):
        with contextlib.closing(DRIVERS[driver](url)) as connection:
            both_connected.wait()
            connection.cursor().execute(f"SELECT AS_{name} FROM (SELECT 1 AS as_{name}) t")
            both_connected.wait()
        return threading.get_native_id()

    with ThreadPoolExecutor(2) as pool:
        thread_ids = list(pool.map(work, "ab"))
    callers = [caller for label, caller in sorted(reports) if label.startswith("SELECT")]
    assert [caller.thread_id for caller in callers] == thread_ids
    assert all(source(caller).startswith("connection.cursor().execute(") for caller in callers)


@pytest.mark.parametrize("connect", [asyncpg.connect, psycopg.AsyncConnection.connect], ids=["asyncpg", "psycopg"])
def test_a_statement_is_attributed_to_its_task(connect, url, reports):
    @contextlib.asynccontextmanager
    async def connected():
        connection = await connect(url)
        yield connection
        await connection.execute("SELECT 'leaving'")
        await connection.close()

    async def first():
        async with connected() as connection:
            await connection.execute("SELECT 'first'")

    async def second():
        async with connected() as connection:
            await connection.execute("SELECT 'second'")

    async def both():
        await asyncio.gather(first(), second())

    asyncio.run(both())
    sources = sorted(source(caller) for label, caller in reports if label.startswith("SELECT"))
    assert sources == [
        f"await connection.execute(\"SELECT '{word}'\")" for word in ("first", "leaving", "leaving", "second")
    ]

"""``worker_postgres.py`` and a standby that is away: no call says that a job is there while it can still be lost."""

from __future__ import annotations

import contextlib
from concurrent.futures import Future, ThreadPoolExecutor, wait

import psycopg
import pytest

from fencepost import worker_postgres
from fencepost.storage.postgres_server import Server

END = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"


def put(con: psycopg.Connection, number: int) -> bool:
    return worker_postgres.enqueue(con, {"id": str(number), "qty": 1}, 0, 1000)


def set_standby(con: psycopg.Connection, name: str) -> None:
    con.execute(f"ALTER SYSTEM SET synchronous_standby_names = '{name}'")
    con.execute("SELECT pg_reload_conf()")


def waits(call: Future[bool], con: psycopg.Connection, asks: psycopg.Connection) -> bool:
    """Whether the call on ``con`` comes to wait for the standby; it may also end without that."""
    waiting = "SELECT 1 FROM pg_stat_activity WHERE pid = %s AND wait_event = 'SyncRep'"
    while not call.done():
        if asks.execute(waiting, [con.info.backend_pid]).fetchone():
            return True
    return False


def test_an_enqueue_that_is_made_again_waits_for_the_standby_too() -> None:
    with contextlib.ExitStack() as stack:
        url = f"{Server(stack).url}/postgres"
        asks = stack.enter_context(psycopg.connect(url, autocommit=True))
        first, again = (stack.enter_context(worker_postgres.open_queue(url)) for _ in range(2))
        pool = stack.enter_context(ThreadPoolExecutor())
        stack.callback(asks.execute, END)  # if the test fails, the pool would wait for ever
        set_standby(asks, "away")
        number = 0
        while not waits(call := pool.submit(put, first, number), first, asks):
            number += 1  # the server takes some time to hear of its new setting
        asks.execute("SELECT pg_terminate_backend(%s)", [first.info.backend_pid])
        with pytest.raises(psycopg.OperationalError):
            call.result()

        call = pool.submit(put, again, number)
        waited = waits(call, again, asks)
        while not call.done():  # who waits is woken only if the server has seen both settings
            for standby in ("", "away"):
                set_standby(asks, standby)
                wait([call], 1)
        assert (waited, call.result()) == (True, False)

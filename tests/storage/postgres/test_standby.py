"""While its standby is unavailable, ``worker_postgres.py`` never confirms a job that a failover could still lose."""

from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import replace

import psycopg
import pytest

from fencepost import worker_postgres
from fencepost.storage.postgres.own_server import OwnPostgresServer
from fencepost.storage.resources import Resources

WAITING_FOR_STANDBY = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"


def enqueue(queue, number):
    return worker_postgres.enqueue(queue, {"id": str(number), "qty": 1}, 0, 1000)


def require_standby(admin, name):
    admin.execute(f"ALTER SYSTEM SET synchronous_standby_names = '{name}'")
    admin.execute("SELECT pg_reload_conf()")


def waits_for_standby(call, queue, admin):
    """Return True once the call on ``queue`` waits for the standby, or False if it ends first."""
    while not call.done():
        if admin.execute(f"SELECT 1 {WAITING_FOR_STANDBY} AND pid = %s", [queue.info.backend_pid]).fetchone():
            return True
    return False


@pytest.mark.slow
def test_a_repeated_enqueue_waits_for_the_standby_too():
    with Resources() as resources:
        server = OwnPostgresServer(resources)
        url = replace(server.url, database="postgres").text
        admin = resources.enter_context(server.connect())
        first_queue = resources.enter_context(worker_postgres.open_queue(url))
        second_queue = resources.enter_context(worker_postgres.open_queue(url))
        pool = resources.enter_context(ThreadPoolExecutor())
        # If the test fails, the pool would otherwise wait forever.
        resources.callback(admin.execute, f"SELECT pg_terminate_backend(pid) {WAITING_FOR_STANDBY}")

        require_standby(admin, "away")
        number = 0
        first_call = pool.submit(enqueue, first_queue, number)
        while not waits_for_standby(first_call, first_queue, admin):  # the new setting takes effect with a delay
            number += 1
            first_call = pool.submit(enqueue, first_queue, number)
        admin.execute("SELECT pg_terminate_backend(%s)", [first_queue.info.backend_pid])
        with pytest.raises(psycopg.OperationalError):
            first_call.result()

        repeated_call = pool.submit(enqueue, second_queue, number)
        has_waited = waits_for_standby(repeated_call, second_queue, admin)
        while not repeated_call.done():  # the server releases a waiter only if it has seen both settings
            for name in ("", "away"):
                require_standby(admin, name)
                wait([repeated_call], 1)
        assert has_waited
        assert repeated_call.result() is False

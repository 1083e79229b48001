"""Compare the throughput of job queues on PostgreSQL, in jobs per second, with one process per worker.

``shipped`` is worker_postgres.py. ``held`` and ``marked`` are two widely copied worker loops. ``held`` runs each job
inside a transaction, so the job is released if the worker dies. ``marked`` marks the job as running, so it is never
recovered if the worker dies. In the second half of the table, a million completed jobs precede the ready ones.

The script starts a temporary server, unless FENCEPOST_DATABASE is set to the URL of an existing one.
"""

import argparse
import asyncio
import importlib
import logging
import os
import time
from collections.abc import Callable, Generator
from concurrent.futures import ProcessPoolExecutor
from dataclasses import replace
from multiprocessing import get_context
from statistics import median
from threading import Barrier
from typing import Any, LiteralString, NamedTuple

import psycopg

from fencepost import worker_postgres
from fencepost.guard.addresses import ServerKind, parse_option
from fencepost.storage.postgres.external_server import ExternalPostgresServer
from fencepost.storage.postgres.own_server import OwnPostgresServer
from fencepost.storage.postgres.server import PostgresServer
from fencepost.storage.resources import Resources

procrastinate: Any = importlib.import_module("procrastinate")
logging.getLogger("procrastinate").setLevel(logging.ERROR)  # it warns about an App defined in __main__
READY = 200_000  # more jobs than the workers can finish
DONE = 1_000_000
ROUNDS = 3  # the queues take turns, so that a temporary slowdown of the machine does not affect just one
WORKER_COUNTS = (1, 4, 16)

FILL = """INSERT INTO jobs (id, qty, status, attempts, max_attempts, token, available_at, deadline)
SELECT n, 1, CASE WHEN n <= %s THEN 'done' ELSE 'pending' END, 0, 3, 0, 0, 2000000 FROM generate_series(1, %s) AS n"""


def run_shipped(url: str) -> Generator[None]:
    con = worker_postgres.open_queue(url)
    while worker_postgres.run_once(con, "w", lambda: 1000, lambda _event: True, 1):
        yield


FILL_SIMPLE = """INSERT INTO jobs (qty, status)
SELECT 1, CASE WHEN n <= %s THEN 'done' ELSE 'ready' END FROM generate_series(1, %s) AS n"""
FIRST = "status = 'ready' AND run_at <= now() ORDER BY run_at, id LIMIT 1 FOR UPDATE SKIP LOCKED"
MARK_DONE = "UPDATE jobs SET status = 'done' WHERE id = %s"


def create_simple_tables(url: str) -> None:
    with psycopg.connect(url) as con:
        con.execute(
            """CREATE TABLE jobs (id bigserial PRIMARY KEY, qty int NOT NULL, status text NOT NULL,
            attempts int NOT NULL DEFAULT 0, run_at timestamptz NOT NULL DEFAULT now(), worker text);
            CREATE INDEX ON jobs (run_at, id) WHERE status = 'ready'"""
        )


def run_held(url: str) -> Generator[None]:
    con = psycopg.connect(url)
    while True:
        with con.transaction():
            ((job, _),) = con.execute(f"SELECT id, qty FROM jobs WHERE {FIRST}")  # noqa: S608
            con.execute(MARK_DONE, (job,))
        yield


def run_marked(url: str) -> Generator[None]:
    con = psycopg.connect(url, autocommit=True)
    mark = "UPDATE jobs SET status = 'running', worker = %s, attempts = attempts + 1"
    while True:
        ((job, _),) = con.execute(f"{mark} WHERE id = (SELECT id FROM jobs WHERE {FIRST}) RETURNING id, qty", ("w",))  # noqa: S608
        con.execute(MARK_DONE, (job,))
        yield


FILL_PROCRASTINATE = """INSERT INTO procrastinate_jobs (queue_name, task_name, args, status)
SELECT 'default', 'nothing', '{}', CASE WHEN n <= %s THEN 'succeeded' ELSE 'todo' END::procrastinate_job_status
FROM generate_series(1, %s) AS n"""


def create_procrastinate_tables(url: str) -> None:
    app = procrastinate.App(connector=procrastinate.SyncPsycopgConnector(conninfo=url))
    with app.open():
        app.schema_manager.apply_schema()


def run_procrastinate(url: str) -> Generator[None]:
    """Run only the queries that procrastinate's worker sends for each job, without the rest of its work."""
    app = procrastinate.App(connector=procrastinate.PsycopgConnector(conninfo=url, min_size=1, max_size=1))
    with asyncio.Runner() as runner:
        runner.run(app.open_async().__aenter__())
        worker = runner.run(app.job_manager.register_worker())
        while job := runner.run(app.job_manager.fetch_job(None, worker)):
            runner.run(app.job_manager.finish_job(job, procrastinate.jobs.Status.SUCCEEDED, delete_job=False))
            yield


class Implementation(NamedTuple):
    """A queue to measure."""

    create_tables: Callable[[str], None]
    fill: LiteralString
    """Inserts jobs. The parameters are the number of completed jobs and the total number."""
    do_jobs: Callable[[str], Generator[None]]
    """Yields after each job."""


IMPLEMENTATIONS = {
    "held": Implementation(create_simple_tables, FILL_SIMPLE, run_held),
    "marked": Implementation(create_simple_tables, FILL_SIMPLE, run_marked),
    "shipped": Implementation(lambda url: worker_postgres.open_queue(url).close(), FILL, run_shipped),
    "procrastinate": Implementation(create_procrastinate_tables, FILL_PROCRASTINATE, run_procrastinate),
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "--seconds", type=float, default=3, metavar="S", help="duration of each measurement (default: 3)"
    )
    options = parser.parse_args()
    print(f"{'workers':>7} {'completed':>12}" + "".join(f"{name:>20}" for name in IMPLEMENTATIONS))
    with Resources() as resources:
        server = choose_server(resources)
        for done in (0, DONE):
            urls = {name: prepare(server, name, done) for name in IMPLEMENTATIONS}
            for workers in WORKER_COUNTS:
                first, *others = median_rates(urls, workers, options.seconds)
                cells = [f"{first:.0f}", *(f"{other:.0f} ({other / first:.2f})" for other in others)]
                print(f"{workers:>7} {done:>12,}" + "".join(f"{cell:>20}" for cell in cells), flush=True)


def choose_server(resources: Resources) -> PostgresServer:
    if url := os.environ.get("FENCEPOST_DATABASE"):
        return ExternalPostgresServer(parse_option("FENCEPOST_DATABASE", url, ServerKind.POSTGRES))
    return OwnPostgresServer(resources)


def prepare(server: PostgresServer, name: str, done: int) -> str:
    """Create a database with completed and ready jobs, and return its URL."""
    database = f"fencepost_bench_{name}"  # the user's server may have databases with the shorter names
    with server.connect() as con:
        con.execute(f"DROP DATABASE IF EXISTS {database} WITH (FORCE)")
        con.execute(f"CREATE DATABASE {database}")
    url = replace(server.url, database=database).text
    IMPLEMENTATIONS[name].create_tables(url)
    with psycopg.connect(url, autocommit=True) as con:
        con.execute(IMPLEMENTATIONS[name].fill, (done, done + READY))
        con.execute("VACUUM ANALYZE")
    return url


def median_rates(urls: dict[str, str], workers: int, seconds: float) -> list[float]:
    """Measure each queue for a total of ``seconds``, and return its median rate in jobs per second."""
    rates: dict[str, list[float]] = {name: [] for name in urls}
    for _ in range(ROUNDS):
        for name, url in urls.items():
            rates[name].append(rate(name, url, workers, seconds / ROUNDS))
    return [median(rates[name]) for name in urls]


def rate(name: str, url: str, workers: int, seconds: float) -> float:
    """Return the combined rate of the workers in jobs per second."""
    context = get_context("spawn")
    with context.Manager() as manager, ProcessPoolExecutor(workers, context) as pool:
        all_ready = manager.Barrier(workers)
        counts = [pool.submit(work, name, url, all_ready, seconds) for _ in range(workers)]
        return sum(count.result() for count in counts) / seconds


def work(name: str, url: str, all_ready: Barrier, seconds: float) -> int:
    """Process jobs for ``seconds``, and return how many were completed."""
    jobs = IMPLEMENTATIONS[name].do_jobs(url)
    next(jobs)  # connects and warms up
    count = 0
    all_ready.wait()
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        next(jobs)
        count += 1
    return count


if __name__ == "__main__":
    main()

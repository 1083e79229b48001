"""Four job queues on PostgreSQL: their tables, and the loop of a worker whose jobs do nothing.

``held`` and ``marked`` are two widely copied loops. ``held`` runs each job inside a transaction, so the job is released
if the worker dies. ``marked`` marks the job as running, so it is never recovered if the worker dies.
"""

import asyncio
import importlib
from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import LiteralString

import psycopg

from fencepost import worker_postgres

COUNT_DONE = "SELECT count(*) FROM jobs WHERE status = 'done'"
FILL = """INSERT INTO jobs (id, qty, status, attempts, max_attempts, token, available_at, deadline)
SELECT n, 1, CASE WHEN n <= %s THEN 'done' ELSE 'pending' END, 0, 3, 0, 0, 2000000 FROM generate_series(1, %s) AS n"""


def create_shipped_tables(url: str) -> None:
    worker_postgres.open_queue(url).close()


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


COUNT_SUCCEEDED = "SELECT count(*) FROM procrastinate_jobs WHERE status = 'succeeded'"
FILL_PROCRASTINATE = """INSERT INTO procrastinate_jobs (queue_name, task_name, args, status)
SELECT 'default', 'nothing', '{}', CASE WHEN n <= %s THEN 'succeeded' ELSE 'todo' END::procrastinate_job_status
FROM generate_series(1, %s) AS n"""


def create_procrastinate_tables(url: str) -> None:
    procrastinate = importlib.import_module("procrastinate")
    app = procrastinate.App(connector=procrastinate.SyncPsycopgConnector(conninfo=url))
    with app.open():
        app.schema_manager.apply_schema()


def run_procrastinate(url: str) -> Generator[None]:
    """Run only the queries that procrastinate's worker sends for each job, without the rest of its work."""
    procrastinate = importlib.import_module("procrastinate")
    app = procrastinate.App(connector=procrastinate.PsycopgConnector(conninfo=url, min_size=1, max_size=1))
    with asyncio.Runner() as runner:
        runner.run(app.open_async().__aenter__())
        worker = runner.run(app.job_manager.register_worker())
        while job := runner.run(app.job_manager.fetch_job(None, worker)):
            runner.run(app.job_manager.finish_job(job, procrastinate.jobs.Status.SUCCEEDED, delete_job=False))
            yield


@dataclass(frozen=True)
class Queue:
    create_tables: Callable[[str], None]
    fill: LiteralString
    """Inserts jobs. The parameters are the number of finished jobs and the total number."""
    run_jobs: Callable[[str], Generator[None]]
    """Yields after each job."""
    count_finished: LiteralString


QUEUES = {
    "held": Queue(create_simple_tables, FILL_SIMPLE, run_held, COUNT_DONE),
    "marked": Queue(create_simple_tables, FILL_SIMPLE, run_marked, COUNT_DONE),
    "worker_postgres.py": Queue(create_shipped_tables, FILL, run_shipped, COUNT_DONE),
    "procrastinate": Queue(create_procrastinate_tables, FILL_PROCRASTINATE, run_procrastinate, COUNT_SUCCEEDED),
}

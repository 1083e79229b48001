"""Measures how many jobs the workers of a queue on PostgreSQL finish in a second."""

import multiprocessing
import time
from concurrent.futures import ProcessPoolExecutor
from threading import Barrier

import psycopg

from benchmarks.errors import BenchmarkError
from benchmarks.workloads.postgres_loops import Queue

DONE = 100_000
READY = 50_000
DURATION_S = 0.75
WARM_UP_JOBS = 10  # psycopg prepares a statement after five executions


def fill(queue: Queue, url: str) -> None:
    """Create the tables, with finished jobs ahead of the ready ones."""
    queue.create_tables(url)
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(queue.fill, (DONE, DONE + READY))
        connection.execute("VACUUM ANALYZE")


def jobs_per_second(queue: Queue, url: str, workers: int) -> float:
    """Return the combined rate of the workers, after verifying that each of their jobs is recorded as finished."""
    context = multiprocessing.get_context("fork")  # new interpreters would take longer to start than the measurement
    with context.Manager() as manager, ProcessPoolExecutor(workers, context) as pool:
        all_ready = manager.Barrier(workers)
        futures = [pool.submit(_work, queue, url, all_ready, READY // workers) for _ in range(workers)]
        counts, starts, ends = zip(*(future.result() for future in futures), strict=True)

    jobs: int = sum(counts)
    expected = DONE + workers * WARM_UP_JOBS + jobs
    with psycopg.connect(url) as connection:
        ((finished,),) = connection.execute(queue.count_finished)
    if finished != expected:
        raise BenchmarkError(f"the table has {finished:,} finished jobs instead of {expected:,}")
    return jobs / float(max(ends) - min(starts))


def _work(queue: Queue, url: str, all_ready: Barrier, share: int) -> tuple[int, float, float]:
    """Run jobs for ``DURATION_S``, but at most ``share``. Return their number, and when they started and ended."""
    jobs = queue.run_jobs(url)
    try:
        for _ in range(WARM_UP_JOBS):
            next(jobs)
    finally:
        all_ready.wait()  # even after an error, or the others would wait forever
    count = 0
    started = time.monotonic()
    while time.monotonic() < started + DURATION_S and WARM_UP_JOBS + count < share:
        next(jobs)
        count += 1
    return count, started, time.monotonic()

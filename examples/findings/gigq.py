"""gigq 0.5: a worker claims, runs and completes jobs. This file calls those steps separately."""

import logging
from functools import partial
from typing import Any

from gigq import Job, JobQueue, JobStatus, Worker, db_utils

from fencepost import LeaseQueue

LEASE_S = 30
MODEL = LeaseQueue(LEASE_S, silent=True, misses=True, order="any")
logging.disable(logging.CRITICAL)


def open(path: str) -> Worker:
    """Return a worker with its own connection, as in a separate process. gigq normally shares one per thread."""
    db_utils._thread_local.__dict__.clear()
    worker = Worker(path)
    worker.queue = JobQueue(path)
    worker.queue._get_connection = worker._get_connection = partial(getattr, worker, "connection")
    worker.connection = db_utils.get_connection(path)
    return worker


def close(worker: Worker) -> None:
    worker.connection.close()


def put(worker: Worker, job: str) -> None:
    worker.queue.submit(Job(name=job, function=print, timeout=LEASE_S, max_attempts=99))


def claim(worker: Worker) -> tuple[str, Any] | None:
    worker._check_for_timeouts()
    job = worker._claim_job()
    return job and (job["name"], job)


def ack(worker: Worker, job: Any) -> None:
    worker._complete_job(job["id"], job["execution_id"], JobStatus.COMPLETED)


def nack(worker: Worker, job: Any) -> None:
    worker._complete_job(job["id"], job["execution_id"], JobStatus.PENDING)

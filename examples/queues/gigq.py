"""gigq 0.5.1: SQLite. Its worker has no separate call for a retry, so `nack` sets the same status."""

import logging

from gigq import Job, JobQueue, JobStatus, Worker, db_utils

from fencepost import QueueGuarantees

MODEL = QueueGuarantees()
logging.disable(logging.CRITICAL)


def open(path):  # gigq shares one connection per thread, but each handle needs its own
    db_utils._thread_local.__dict__.clear()
    worker = Worker(path)
    worker.queue = JobQueue(path)
    connection = db_utils.get_connection(path)
    worker.queue._get_connection = worker._get_connection = lambda: connection
    return worker


def close(worker):
    worker._get_connection().close()


def put(worker, job):
    worker.queue.submit(Job(name=job, function=print, timeout=30))


def claim(worker):
    return (job := worker._claim_job()) and (job["name"], job)


def ack(worker, job):
    worker._complete_job(job["id"], job["execution_id"], JobStatus.COMPLETED)


def sweep(worker):
    worker._check_for_timeouts()


def nack(worker, job):
    status = JobStatus.PENDING if job["attempts"] < job["max_attempts"] else JobStatus.FAILED
    worker._complete_job(job["id"], job["execution_id"], status)


def cancel(worker, job):
    return any(worker.queue.cancel(each["id"]) for each in worker.queue.list_jobs() if each["name"] == job)

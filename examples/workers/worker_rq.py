"""RQ's worker. Without ``retry``, the job of a killed worker does not run again."""

import os

from redis import Redis
from rq import Queue, Worker

from fencepost import did

PROMISE = dict.fromkeys(["killed", "unanswered", "limited"], "at most once")


def send_email(job: str) -> None:
    did(job)  # replace this with your job


def worker() -> None:
    # With `rq worker --url`, other users could read the server's password in the list of processes.
    Worker(["default"], connection=Redis.from_url(os.environ["REDIS_URL"])).work()


def put(job: str) -> None:
    Queue(connection=Redis.from_url(os.environ["REDIS_URL"])).enqueue(send_email, job)

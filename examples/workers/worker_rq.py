"""RQ's worker. Without ``retry``, the job of a killed worker does not run again."""

import os

from redis import Redis
from rq import Queue

from fencepost import did

WORKER = f"rq worker --url {os.environ.get('REDIS_URL')}"
PROMISE = dict.fromkeys(["killed", "unanswered", "limited"], "at most once")


def send_email(job: str) -> None:
    did(job)  # replace this with your job


def put(job: str) -> None:
    Queue(connection=Redis.from_url(os.environ["REDIS_URL"])).enqueue(send_email, job)

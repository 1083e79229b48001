"""rq's own worker. Without ``retry``, a job whose worker was killed is not done again."""

import os

from redis import Redis
from rq import Queue

from fencepost import did

WORKER = f"rq worker --url {os.environ.get('REDIS_URL')}"
PROMISE = dict.fromkeys(["killed", "unanswered", "limited"], "at most once")


def letter(job: str) -> None:
    did(job)  # here goes your own job


def put(job: str) -> None:
    Queue(connection=Redis.from_url(os.environ["REDIS_URL"])).enqueue(letter, job)

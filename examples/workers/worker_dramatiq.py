"""Dramatiq's worker on Redis.

By default it looks for dead workers at one in 1,000 commands. A check is too short for that, so here it does at each.
"""

import os

import dramatiq
from dramatiq.brokers.redis import RedisBroker

from fencepost import did

WORKER = f"dramatiq {__name__} --processes 1 --threads 2"

dramatiq.set_broker(RedisBroker(url=os.environ["REDIS_URL"], maintenance_chance=1_000_000))


@dramatiq.actor
def send_email(job: str) -> None:
    did(job)  # replace this with your job


def put(job: str) -> None:
    send_email.send(job)

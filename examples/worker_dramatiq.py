"""dramatiq's own worker on Redis. It looks for dead workers at one of 1,000 commands; here at each, as nobody waits."""

import os

import dramatiq
from dramatiq.brokers.redis import RedisBroker

from fencepost import did

WORKER = f"dramatiq {__name__} --processes 1 --threads 2"

dramatiq.set_broker(RedisBroker(url=os.environ["REDIS_URL"], maintenance_chance=1_000_000))


@dramatiq.actor
def letter(job: str) -> None:
    did(job)  # here goes your own job


def put(job: str) -> None:
    letter.send(job)

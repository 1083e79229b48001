"""kombu 5.7: Celery's Redis transport. No message may be lost, whatever happens to a worker."""

from collections.abc import Iterator
from contextlib import suppress
from queue import Empty

import redis
from kombu import Connection
from kombu.simple import SimpleQueue

from fencepost import Call, Model


class MessageCount(Model):
    empty = 0

    def actions(self, state: int) -> Iterator[Call]:
        yield from [Call("put")] if state < 2 else []
        yield Call("take")

    def put(self, state: int) -> tuple[int, None]:
        return state + 1, None

    def take(self, state: int) -> tuple[int, None]:
        return state, None


MODEL = MessageCount()


def open(url: str) -> SimpleQueue:
    return Connection(url).SimpleQueue("jobs")


def close(q: SimpleQueue) -> None:
    """Drop the connection like a worker that dies. A normal close would restore the unacknowledged messages."""
    q.channel.connection.client.collect()


def put(q: SimpleQueue) -> None:
    q.put("job")


def take(q: SimpleQueue) -> None:
    with suppress(Empty):
        q.get(block=False)


def observe(url: str) -> int:
    con = redis.Redis.from_url(url)
    return con.llen("jobs") + con.hlen("unacked")

"""kombu 5.7: a SimpleQueue on Celery's ``sqla+sqlite://`` broker. A message is consumed as soon as it is delivered."""

from queue import Empty

from kombu import Connection
from kombu.simple import SimpleQueue
from kombu.transport.sqlalchemy import Channel

from fencepost import LeaseQueue

MODEL = LeaseQueue(acks=False)


def open(path: str) -> SimpleQueue:
    Channel._engines.clear()  # kombu caches one engine per URL; act like a separate process
    connection = Connection(f"sqla+sqlite:///{path}", transport_options={"connect_args": {"timeout": 0}})
    return connection.SimpleQueue("queue", no_ack=True)


def close(q: SimpleQueue) -> None:
    q.channel.session.close()
    q.channel.session.get_bind().dispose()


def put(q: SimpleQueue, job: str) -> None:
    q.put(job)


def claim(q: SimpleQueue) -> tuple[str, None] | None:
    try:
        return q.get(block=False).payload, None
    except Empty:
        return None

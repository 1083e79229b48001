"""persist-queue 1.1.0: SQLite, for one process at a time. It has no leases, and recovers its jobs when it opens."""

from contextlib import suppress

from persistqueue import Empty, SQLiteAckQueue, UniqueAckQ

from fencepost import QueueGuarantees

MODEL = QueueGuarantees()
ALONE = True


def open(path, unique=(False, True)):
    return UniqueAckQ(path) if unique else SQLiteAckQueue(path)


def put(q, job):  # it knows an item by its identity, which equal strings can share
    q.put([job])


def claim(q):
    with suppress(Empty):
        item = q.get(block=False)
        return item[0], item


def ack(q, item):
    return q.ack(item) is not None


def nack(q, item):
    return q.nack(item) is not None


def reject(q, ticket):
    return q.ack_failed(ticket) is not None

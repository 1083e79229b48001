"""litequeue 0.14: SQLite."""

from litequeue import LiteQueue

from fencepost import QueueGuarantees

MODEL = QueueGuarantees()


def open(path):
    return LiteQueue(path)


def put(q, job):
    q.put(job)


def claim(q):
    return (message := q.pop()) and (message.data, message)


def ack(q, message):
    return q.done(message.message_id, claim_id=message.claim_id)


def nack(q, message):
    return q.retry(message.message_id, claim_id=message.claim_id)


def sweep(q):
    q.retry_expired(30)

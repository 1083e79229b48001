"""litequeue 0.14: SQLite."""

from litequeue import LiteQueue

from fencepost import QueueGuarantees

MODEL = QueueGuarantees()


def open(path):
    return LiteQueue(path)


def put(q, job, unique=(False, True)):
    q.put(job, idempotency_key=job if unique else None)


def claim(q):
    return (message := q.pop()) and (message.data, message)


def ack(q, message):
    return q.done(message.message_id, claim_id=message.claim_id)


def nack(q, message):
    return q.retry(message.message_id, claim_id=message.claim_id)


def sweep(q):
    q.retry_expired(30)


def reject(q, ticket):
    return q.mark_failed(ticket.message_id, claim_id=ticket.claim_id)

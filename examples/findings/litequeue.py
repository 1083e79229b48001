"""litequeue 0.14. A separate sweep requeues expired messages."""

from litequeue import LiteQueue, Message

from fencepost import LeaseQueue

LEASE_S = 30
MODEL = LeaseQueue(LEASE_S, sweeps=True, order="any")


def open(path: str) -> LiteQueue:
    return LiteQueue(path)


def put(q: LiteQueue, job: str) -> None:
    q.put(job)


def claim(q: LiteQueue) -> tuple[str, Message] | None:
    message = q.pop()
    return message and (message.data, message)


def ack(q: LiteQueue, message: Message) -> bool:
    return q.done(message.message_id, claim_id=message.claim_id)


def nack(q: LiteQueue, message: Message) -> bool:
    return q.retry(message.message_id, claim_id=message.claim_id)


def sweep(q: LiteQueue) -> None:
    q.retry_expired(LEASE_S)

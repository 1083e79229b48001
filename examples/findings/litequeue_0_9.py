"""litequeue 0.9, for Python 3.11 and older. Each claim first requeues expired messages."""

from litequeue import LiteQueue, Message

from fencepost import LeaseQueue

MODEL = LeaseQueue(lease_s=30, silent=True, order="any")


def open(path: str) -> LiteQueue:
    return LiteQueue(path)


def put(q: LiteQueue, job: str) -> None:
    q.put(job)


def claim(q: LiteQueue) -> tuple[str, Message] | None:
    for expired in q.list_locked(threshold_seconds=30):
        q.retry(expired.message_id)
    message = q.pop()
    return message and (message.data, message)


def ack(q: LiteQueue, message: Message) -> None:
    q.done(message.message_id)


def nack(q: LiteQueue, message: Message) -> None:
    q.retry(message.message_id)

"""queuelib 1.10: FifoSQLiteQueue, which supports only one process at a time."""

from queuelib.queue import FifoSQLiteQueue

from fencepost import LeaseQueue

MODEL = LeaseQueue(acks=False)
ALONE = True


def open(path: str) -> FifoSQLiteQueue:
    return FifoSQLiteQueue(path)


def put(q: FifoSQLiteQueue, job: str) -> None:
    q.push(job.encode())


def claim(q: FifoSQLiteQueue) -> tuple[str, None] | None:
    item = q.pop()
    return item and (item.decode(), None)

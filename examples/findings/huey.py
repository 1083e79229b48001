"""huey 3.5: the storage behind SqliteHuey. A task is deleted when it is dequeued."""

from huey.storage import SqliteStorage

from fencepost import LeaseQueue

MODEL = LeaseQueue(acks=False)


def open(path: str) -> SqliteStorage:
    return SqliteStorage("queue", path)


def put(q: SqliteStorage, job: str) -> None:
    q.enqueue(job.encode())


def claim(q: SqliteStorage) -> tuple[str, None] | None:
    data = q.dequeue()
    return data and (bytes(data).decode(), None)

"""persist-queue 1.1: FIFOSQLiteQueue. One item is None, which many programs use to tell their workers to stop."""

from persistqueue import Empty, FIFOSQLiteQueue

from fencepost import LeaseQueue

MODEL = LeaseQueue(acks=False)
ITEMS = {"a": "a", "b": None}


def open(path: str) -> FIFOSQLiteQueue:
    return FIFOSQLiteQueue(path)


def put(q: FIFOSQLiteQueue, job: str) -> None:
    q.put(ITEMS[job])


def claim(q: FIFOSQLiteQueue) -> tuple[str, None] | None:
    try:
        return q.get(block=False) or "b", None
    except Empty:
        return None

"""huey's own worker. Its documentation says that SIGINT is its orderly stop, and that a killed job is not repeated."""

import signal

from huey import SqliteHuey

from fencepost import did

WORKER = f"huey_consumer {__name__}.huey --workers 2"
STOP = signal.SIGINT
PROMISE = {"killed": "at most once", "held_up": "at most once", "stopped": "exactly once", "together": "exactly once"}

huey = SqliteHuey(filename="queue.db")


@huey.task()  # type: ignore[untyped-decorator]
def put(job: str) -> None:
    did(job)  # here goes your own job

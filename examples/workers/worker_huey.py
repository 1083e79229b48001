"""Huey's worker. As documented, it shuts down gracefully on SIGINT, and does not retry the job of a killed worker."""

import signal

from huey import SqliteHuey

from fencepost import did

WORKER = f"huey_consumer {__name__}.huey --workers 2"
STOP = signal.SIGINT
PROMISE = {"killed": "at most once", "held_up": "at most once", "stopped": "exactly once", "together": "exactly once"}

huey = SqliteHuey(filename="queue.db")


@huey.task()  # type: ignore[untyped-decorator]
def put(job: str) -> None:
    did(job)  # replace this with your job

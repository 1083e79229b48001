"""kombu 5.7: Celery's filesystem transport."""

import os
from queue import Empty

from kombu import Connection
from kombu.simple import SimpleQueue
from kombu.transport.filesystem import Transport


def open(path: str) -> SimpleQueue:
    Transport.global_state.clear()  # kombu remembers the queues of the previous directory
    os.makedirs(path, exist_ok=True)
    options = dict.fromkeys(("data_folder_in", "data_folder_out", "control_folder"), path)
    return Connection("filesystem://", transport_options=options).SimpleQueue("jobs")


def put(q: SimpleQueue) -> None:
    q.put("job")


def take(q: SimpleQueue) -> str | None:
    try:
        return q.get(block=False).payload
    except Empty:
        return None

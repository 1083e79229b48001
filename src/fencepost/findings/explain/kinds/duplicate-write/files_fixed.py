import os
from pathlib import Path
from uuid import uuid4


def open(path):
    return Path(path)


def count(log):
    return len(set(log.read_text().split())) if log.exists() else 0


def record(log):
    event_id = uuid4()
    try:
        _append(log, event_id)
    except OSError:
        _append(log, event_id)


def _append(log, event_id):
    with log.open("a") as file:
        file.write(f"{event_id}\n")
        file.flush()
        os.fsync(file.fileno())

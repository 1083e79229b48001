"""No bug: the file is replaced at once, under a lock."""

import fcntl
import json
import os
from pathlib import Path


def open(path):
    return Path(path)


def all(file):
    return json.loads(file.read_text()) if file.exists() else {}


def set(file, name: str, value: int):
    with file.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with file.with_suffix(".new").open("w") as new:
            json.dump(all(file) | {name: value}, new)
            new.flush()
            os.fsync(new.fileno())
        os.replace(new.name, file)

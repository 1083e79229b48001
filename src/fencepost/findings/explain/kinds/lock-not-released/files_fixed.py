import fcntl
import os
from pathlib import Path
from tempfile import NamedTemporaryFile


def open(path):
    return Path(path)


def value(file):
    return int(file.read_text()) if file.exists() else 0


def increment(file):
    with file.with_suffix(".lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        _replace(file, str(value(file) + 1))


def _replace(file, text):
    with NamedTemporaryFile("w", dir=file.parent, delete=False) as temp:
        temp.write(text)
        temp.flush()
        os.fsync(temp.fileno())
    os.replace(temp.name, file)

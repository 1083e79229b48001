import os
from pathlib import Path
from tempfile import NamedTemporaryFile


def open(path):
    return Path(path)


def value(file):
    return int(file.read_text()) if file.exists() else 0


def increment(file):
    lock = file.with_suffix(".lock")
    try:
        lock.touch(exist_ok=False)
    except FileExistsError:
        raise TimeoutError("the counter is locked") from None
    try:
        _replace(file, str(value(file) + 1))
    finally:
        lock.unlink()


def _replace(file, text):
    with NamedTemporaryFile("w", dir=file.parent, delete=False) as temp:
        temp.write(text)
        temp.flush()
        os.fsync(temp.fileno())
    os.replace(temp.name, file)

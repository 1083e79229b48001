import os
from pathlib import Path
from tempfile import NamedTemporaryFile

POWER_CUT = "durable"


def open(path):
    return Path(path)


def load(file):
    return file.read_text() if file.exists() else None


def save(file, text=("draft", "final")):
    with NamedTemporaryFile("w", dir=file.parent, delete=False) as temp:
        temp.write(text)
        temp.flush()
        os.fsync(temp.fileno())
    os.replace(temp.name, file)
    directory = os.open(file.parent, os.O_RDONLY)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)

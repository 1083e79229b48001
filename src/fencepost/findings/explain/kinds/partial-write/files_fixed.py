import os
import shutil
import uuid
from pathlib import Path


def open(path):
    return Path(path)


def load(file):
    return file.read_text() if file.exists() else None


def save(file, text=("draft", "final")):
    temp = file.with_name(f".{file.name}.{uuid.uuid4().hex}.tmp")
    try:
        with temp.open("x") as stream:
            if file.exists():
                shutil.copymode(file, temp)
            stream.write(text)
            stream.flush()
            os.fsync(stream.fileno())
        os.replace(temp, file)
    except BaseException:
        temp.unlink(missing_ok=True)
        raise

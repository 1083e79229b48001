"""A forked copy closes the session of its parent."""

import os
from pathlib import Path


class Notes:
    def __init__(self, path):
        self.path, self.owner = path, os.getpid()
        self.session = Path(path + ".session")
        self.session.touch()

    def add(self, text):
        if not self.session.exists():
            raise RuntimeError("closed")
        with Path(self.path).open("a") as file:
            file.write(text)

    def all(self):
        return Path(self.path).read_text() if os.path.exists(self.path) else ""

    def close(self):
        self.session.unlink(missing_ok=True)


FORKS = True


def open(path):
    return Notes(path)


def add(notes, text: str):
    notes.add(text)


def all(notes):
    return notes.all()

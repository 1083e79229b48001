"""Notes with a session, which a fork may close."""

import os
from pathlib import Path


class Notes:
    def __init__(self, path):
        self.path = path
        self.owner = os.getpid()
        self.session = Path(path + ".session")
        self.session.touch()

    def add(self, text):
        if not self.session.exists():
            raise RuntimeError("closed")
        with open(self.path, "a") as file:
            file.write(text)

    def all(self):
        return Path(self.path).read_text() if os.path.exists(self.path) else ""

    def close(self):
        self.session.unlink(missing_ok=True)


class ForkSafeNotes(Notes):
    def close(self):
        if os.getpid() == self.owner:
            super().close()


class FinalizedNotes(ForkSafeNotes):
    def __del__(self):
        if os.getpid() != self.owner:
            Notes.close(self)

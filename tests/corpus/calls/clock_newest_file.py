# /// expect
# ["clock[step back]"]
# effort = 0.1
# status = "warning"
# kind = "clock-change"
# at = "files = sorted(directory.iterdir(), key=lambda file: file.stat().st_mtime)"
# message = "newest() returns an incorrect result after the clock is set back"
# ///

from pathlib import Path
from fencepost import Call, Model

class Newest(Model):
    empty = None
    probes = (Call("newest"),)

    def actions(self, state):
        return [Call("save", ("a",)), Call("save", ("b",)), Call("newest")]

    def save(self, state, name):
        return name, None

    def newest(self, state):
        return state, state

MODEL = Newest()

def open(path):
    Path(path).mkdir(exist_ok=True)
    return Path(path)

def save(directory, name: str):
    (directory / name).write_text("")

def newest(directory):
    files = sorted(directory.iterdir(), key=lambda file: file.stat().st_mtime)
    return files[-1].name if files else None

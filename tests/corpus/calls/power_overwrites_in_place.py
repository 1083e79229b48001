"""Ext4 does not hide a file that is overwritten in place."""

# /// expect
# ["power_cut[1]"]
# seed = 1
# effort = 0.2
# kind = "partial-write"
# at = "file.write_text(str(value(file) + 1))"
# message = "erases data"
# omits = { notes = "ext4" }
# ///

from pathlib import Path
from fencepost import Call, Model

def open(path):
    return Path(path)

def value(file):
    try:
        return int(file.read_text())
    except (FileNotFoundError, ValueError):
        return 0

def increment(file):
    file.write_text(str(value(file) + 1))

class Counter(Model):
    empty = 0
    probes = [Call("value")]
    def value(self, state): return state, state
    def increment(self, state): return state + 1, None
    def actions(self, state): return [Call("value"), Call("increment")] if state < 3 else [Call("value")]

MODEL = Counter()

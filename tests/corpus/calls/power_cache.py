"""A cache is told how to permit the loss."""

# /// expect
# ["power_cut[1]"]
# seed = 1
# effort = 0.2
# kind = "partial-write"
# at = "os.replace(new, file)"
# notes = "cache"
# ///

import os
from pathlib import Path
from fencepost import Call, Model

def _sync(path):
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)

def _replace(file, text, *steps):
    new = file.with_suffix(".new")
    new.write_text(text)
    if "sync first" in steps:
        _sync(new)
    os.replace(new, file)
    if "sync later" in steps:
        _sync(file)
    if "sync directory" in steps:
        _sync(file.parent)

def open(path):
    return Path(path)

def value(cache):
    try:
        return int(cache.read_text())
    except (FileNotFoundError, ValueError):
        return 0

def increment(cache):
    _replace(cache, str(value(cache) + 1), *())

class Counter(Model):
    empty = 0
    probes = [Call("value")]
    def value(self, state): return state, state
    def increment(self, state): return state + 1, None
    def actions(self, state): return [Call("value"), Call("increment")] if state < 3 else [Call("value")]

MODEL = Counter()

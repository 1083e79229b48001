"""Each file is synced, but the old version is deleted before the name of the new one is safe."""

# /// expect
# ["power_cut[1]"]
# seed = 1
# effort = 0.2
# kind = "partial-write"
# at = "os.replace(new, file)"
# help = "fsync its directory before any step that relies on that"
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
    Path(path, "versions").mkdir(parents=True, exist_ok=True)
    return Path(path)

def value(root):
    current = root / "current"
    return int((root / "versions" / current.read_text()).read_text()) if current.exists() else 0

def increment(root):
    old = value(root)
    _replace(root / "versions" / str(old + 1), str(old + 1), "sync first", "sync directory")
    _replace(root / "current", str(old + 1), "sync first")
    (root / "versions" / str(old)).unlink(missing_ok=True)
    _sync(root)

class Counter(Model):
    empty = 0
    probes = [Call("value")]
    def value(self, state): return state, state
    def increment(self, state): return state + 1, None
    def actions(self, state): return [Call("value"), Call("increment")] if state < 3 else [Call("value")]

MODEL = Counter()

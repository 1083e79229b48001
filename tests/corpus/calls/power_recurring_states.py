"""The states recur, and the disk lags behind: that it looks up to date does not mean that it is."""

# /// expect
# ["power_cut[1]"]
# seed = 1
# effort = 0.2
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

class Switch(Model):
    empty = False
    probes = [Call("is_on")]
    def is_on(self, state): return state, state
    def toggle(self, state): return not state, None
    def actions(self, state): return [Call("is_on"), Call("toggle")]

MODEL = Switch()

class Log:
    def __init__(self, path):
        self.file = Path(path)
        self.count = len(self.file.read_text()) if self.file.exists() else 0
    def close(self):
        _replace(self.file, "x" * self.count, "sync first")

def open(path): return Log(path)
def is_on(log): return log.count % 2 == 1

def toggle(log):
    log.count += 1
    if log.count % 4 == 0:
        log.count -= 1
        log.close()
        log.count += 1

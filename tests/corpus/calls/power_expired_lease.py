"""After the wait, a disk without finish() looks as if claim() had been lost, too."""

# /// expect
# ["power_cut[1]"]
# seed = 1
# effort = 0.2
# ///

import os, time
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

class Job(Model):
    empty = "new"
    probes = [Call("status")]
    def status(self, state): return state, "done" if state == "old" else state
    def claim(self, state): return "claimed", None
    def finish(self, state): return "done", None
    def wait(self, state, seconds): return {"claimed": "new", "done": "old"}.get(state, state), None
    def actions(self, state):
        following = {"new": [Call("claim")], "claimed": [Call("finish")], "done": [Call("wait", (60,))]}
        return [Call("status"), *following.get(state, [])]

MODEL = Job()

def open(path): return Path(path)
def claim(file): _replace(file, str(time.time() + 30), "sync first", "sync directory")
def finish(file): _replace(file, "done", "sync first")

def status(file):
    text = file.read_text() if file.exists() else "0"
    if text == "done":
        return text
    return "claimed" if float(text) > time.time() else "new"

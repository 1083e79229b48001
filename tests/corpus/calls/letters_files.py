"""A process that starts meanwhile takes the work away."""

# /// expect
# ["interleave[send]"]
# seed = 1
# effort = 0.1
# kind = "early-recovery"
# function = "open"
# at = "leftover.unlink(missing_ok=True)"
# ///

import os, pathlib, uuid

def open(path):
    folder = pathlib.Path(path)
    folder.mkdir(exist_ok=True)
    for leftover in folder.glob("*.tmp"):
        leftover.unlink(missing_ok=True)
    return folder

def send(folder):
    draft = folder / f"{uuid.uuid4().hex}.tmp"
    draft.write_text("a")
    os.replace(draft, folder / "letter")

def is_sent(folder): return (folder / "letter").exists()

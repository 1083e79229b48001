"""A second process takes a running job away and nothing else is wrong."""

# /// expect
# ["interleave[second open]"]
# kind = "early-recovery"
# function = "open"
# at = "def open(path):"
# help = "ALONE = True"
#
# ["kill[finish]"]
# effort = 0.2
#
# ["interleave[finish]"]
# effort = 0.2
# ///

import os

def _move(path, old, new):
    try: os.rename(f"{path}.{old}", f"{path}.{new}")
    except FileNotFoundError: return False
    return True

def open(path):
    _move(path, "printing", "new")
    return path

def submit(path): os.close(os.open(f"{path}.new", os.O_CREAT))
def take(path): return _move(path, "new", "printing")

def finish(path):
    try: os.close(os.open(f"{path}.printing", os.O_RDONLY))
    except FileNotFoundError: return False
    return _move(path, "printing", "out")

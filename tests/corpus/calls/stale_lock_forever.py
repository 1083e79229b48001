"""A lock that never expires is named without waiting for the time limit."""

# /// expect
# ["kill[add]"]
# effort = 0.1
# patience_s = 3600
# kind = "lock-not-released"
# at = 'os.mkdir(f"{path}.lock")'
# notes = "add() keeps waiting for the lock file data.lock"
# ///

import os
from pathlib import Path
from time import sleep

def _try_lock(path):
    try:
        os.mkdir(f"{path}.lock")
    except FileExistsError:
        return False
    return True

def _increment(path):
    number = read(path) + 1
    Path(f"{path}.new").write_text(str(number))
    os.replace(f"{path}.new", path)
    os.rmdir(f"{path}.lock")
    return number

def open(path):
    return path

def read(path):
    return int(Path(path).read_text()) if os.path.exists(path) else 0

def add(path):
    while not _try_lock(path):
        sleep(1)
    return _increment(path)

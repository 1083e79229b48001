"""The lock of a killed process is waited out."""

# /// expect
# ["kill[add]"]
# effort = 0.1
# ///

import os
from pathlib import Path
from time import perf_counter, sleep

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
    since = perf_counter()
    while not _try_lock(path) and perf_counter() - since < 600:
        sleep(0.01)
    return _increment(path)

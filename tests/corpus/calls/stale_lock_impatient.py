"""The lock of a paused call is not broken."""

# /// expect
# ["interleave[add]"]
# effort = 0.05
#
# ["threads[add]"]
# effort = 0.05
# ///

import os, time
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

THREADS = True

def add(path):
    since = time.time()
    while not _try_lock(path) and time.time() - since < 3:
        sleep(5)
    return _increment(path)

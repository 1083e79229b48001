"""Losing only the latest calls is atomic."""

# /// expect
# ["power_cut[1]"]
# seed = 1
# effort = 0.2
# ///

import os
from pathlib import Path

def _sync(path):
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)

def open(path):
    log = Path(path)
    log.touch()
    os.truncate(log, log.read_bytes().rfind(b"\n") + 1)
    return log

def count(log):
    return sum(line == "added" for line in log.read_text().splitlines())

def add(log):
    with log.open("a") as file:
        file.write("added\n")
    _sync(log)
    return count(log)

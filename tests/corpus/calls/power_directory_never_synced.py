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

def value(file):
    try:
        return int(file.read_text())
    except (FileNotFoundError, ValueError):
        return 0

def increment(file):
    _replace(file, str(value(file) + 1), *('sync first',))

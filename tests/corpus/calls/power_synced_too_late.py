"""Erasing data that was on the disk is not atomic."""

# /// expect
# ["power_cut[1]"]
# seed = 1
# effort = 0.2
# kind = "partial-write"
# at = "os.replace(new, file)"
# message = "increment() erases data that was already on the disk if the machine loses power"
# difference = "value() returned 0; expected 1 or 2"
# notes = "ext4"
# help = "fsync the new file before renaming it over the original"
# omits = { notes = "may be lost" }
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
    _replace(file, str(value(file) + 1), *('sync later', 'sync directory'))

"""A lock that closing the file releases is not blamed."""

# /// expect
# ["interrupt[short]"]
# seed = 1
# kind = "partial-write"
# at = 'with builtins.open(path, "r+") as file:'
# ///

import builtins, fcntl, json, pathlib

def open(path):
    if not pathlib.Path(path).exists():
        pathlib.Path(path).write_text("0")
    return path

def add(path):
    with builtins.open(path, "r+") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        count = json.load(file)
        file.truncate(0)
        file.seek(0)
        json.dump(count + 1, file)
    return count

"""Files that are written independently may be lost independently."""

# /// expect
# [power_cut]
# effort = 0.3
# status = "passed"
# ///

import os, pathlib

def open(path): return pathlib.Path(path).parent

def _write(file, text):
    with file.with_suffix(".tmp").open("w") as temporary:
        temporary.write(text)
        temporary.flush()
        os.fsync(temporary.fileno())
    file.with_suffix(".tmp").replace(file)

def read(directory, name=("x", "y")):
    return (directory / name).read_text() if (directory / name).exists() else None

def write(directory, name=("x", "y"), text=("1", "2")): _write(directory / name, text)

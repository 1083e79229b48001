"""A copy must not survive without its original."""

# /// expect
# ["power_cut[1]"]
# kind = "partial-write"
# at = 'file.with_suffix(".tmp").replace(file)'
# message = "copy() "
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

def write(directory, text=("1", "2")): _write(directory / "x", text)

def copy(directory):
    if text := read(directory, "x"):
        _write(directory / "y", text)

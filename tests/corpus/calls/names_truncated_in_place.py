"""Data is lost between two steps."""

# /// expect
# ["interrupt[add]"]
# kind = "partial-write"
# at = 'with path.open("r+") as file:'
# reproducer = '"truncate")'
# prints = "actual: "
# ///

import pathlib

def open(path):
    pathlib.Path(path).touch()
    return pathlib.Path(path)

def names(path): return path.read_text().split()

def add(path, name="a"):
    with path.open("r+") as file:
        old = file.read()
        file.seek(0)
        file.truncate()
        file.write(old + name + " ")

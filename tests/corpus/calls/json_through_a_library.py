"""The code under test calls no C function while the file is open, and the library has opened it for reading before."""

# /// expect
# ["interrupt[add]"]
# kind = "partial-write"
# at = 'with _library["open_file"](path, "w") as file:'
# raises = "JSONDecodeError"
# ///

import json, os

_library = {"__name__": "library"}
exec("def open_file(path, mode): return open(path, mode)", _library)

def open(path): return path

def names(path):
    if not os.path.exists(path):
        return []
    with _library["open_file"](path, "r") as file:
        return json.load(file)

def add(path, name="a"):
    updated = [*names(path), name]
    with _library["open_file"](path, "w") as file:
        json.dump(updated, file)

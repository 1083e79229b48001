"""Data is lost between two steps."""

# /// expect
# ["interrupt[add]"]
# kind = "partial-write"
# at = "path.unlink(missing_ok=True)"
# reproducer = '"unlink")'
# prints = "actual: "
# ///

import json, os, pathlib, tempfile

def open(path): return pathlib.Path(path)
def names(path): return json.loads(path.read_text()) if path.exists() else []

def add(path, name="a"):
    with tempfile.NamedTemporaryFile("w", dir=path.parent, delete=False) as file:
        json.dump([*names(path), name], file)
    path.unlink(missing_ok=True)
    os.rename(file.name, path)

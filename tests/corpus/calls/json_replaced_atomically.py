"""A temporary file that is left behind does no harm."""

# /// expect
# ["interrupt[add]"]
# ///

import json, os, pathlib, tempfile

def open(path): return pathlib.Path(path)
def names(path): return json.loads(path.read_text()) if path.exists() else []

def add(path, name="a"):
    with tempfile.NamedTemporaryFile("w", dir=path.parent, delete=False) as file:
        json.dump([*names(path), name], file)
    os.replace(file.name, path)

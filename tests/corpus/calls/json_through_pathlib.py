"""A file that other code was writing stays incomplete."""

# /// expect
# ["interrupt[add]"]
# kind = "partial-write"
# at = 'def add(path, name="a"): path.write_text(json.dumps([*names(path), name]))'
# raises = "JSONDecodeError"
# ///

import json, pathlib

def open(path): return pathlib.Path(path)
def names(path): return json.loads(path.read_text()) if path.exists() else []
def add(path, name="a"): path.write_text(json.dumps([*names(path), name]))

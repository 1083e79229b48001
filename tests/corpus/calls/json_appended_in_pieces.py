"""json.dump writes a line in several pieces, and leaving the block flushes those that it has written."""

# /// expect
# ["interrupt[add]"]
# kind = "partial-write"
# at = 'with path.open("a") as file:'
# raises = "JSONDecodeError"
# ///

import json, pathlib

def open(path): return pathlib.Path(path)
def names(path): return [json.loads(line)["name"] for line in path.read_text().splitlines()] if path.exists() else []

def add(path, name="a"):
    with path.open("a") as file:
        json.dump({"name": name}, file)
        file.write("\n")

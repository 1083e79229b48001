"""Two writers that mix their content are blamed instead of the reader."""

# /// expect
# ["interleave[short]"]
# seed = 1
# kind = "partial-write"
# at = 'with builtins.open(file, "w") as stream:'
# message = "concurrent calls of set_short() and set_long() each write a part of the same file"
# ///

import builtins, json, pathlib

def open(path): return pathlib.Path(path)
def get(file): return json.loads(file.exists() and file.read_text() or "0")

def _set(file, value):
    with builtins.open(file, "w") as stream:
        builtins.open(f"{file}.log", "a").close()
        json.dump(value, stream)

def set_short(file): _set(file, [])
def set_long(file): _set(file, [1, 2])

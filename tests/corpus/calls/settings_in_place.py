"""A file that is overwritten in place is a partial write."""

# /// expect
# ["power_cut[1]"]
# seed = 1
# kind = "partial-write"
# at = 'with builtins.open(path, "w") as file:'
# timeline = "truncate and write data"
# help = "os.replace()"
#
# ["syscalls[set]"]
# seed = 1
# kind = "partial-write"
# at = 'with builtins.open(path, "w") as file:'
# reproduction = "not_run"
# timeline = "truncate and write data"
# help = "os.replace()"
# ///

import builtins, json, os

def open(path): return path

def all(path):
    if not os.path.exists(path):
        return {}
    with builtins.open(path) as file:
        return json.load(file)

def set(path, name: str, value: int):
    settings = all(path) | {name: value}
    with builtins.open(path, "w") as file:
        json.dump(settings, file)

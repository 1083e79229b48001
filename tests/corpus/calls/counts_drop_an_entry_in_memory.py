"""Ctrl-C after pop() does harm only if the name is there already. The next call then saves the loss."""

# /// expect
# ["interrupt[add]"]
# kind = "failed-recovery"
# at = "count = store.counts.pop(name, 0)"
# reproducer = '"pop")'
# prints = "actual: "
# ///

import json, os, pathlib, types

ALONE = True

def open(path):
    path = pathlib.Path(path)
    return types.SimpleNamespace(path=path, counts=json.loads(path.read_text()) if path.exists() else {})

def counts(store): return sorted(store.counts.items())

def add(store, name="a"):
    count = store.counts.pop(name, 0)
    store.counts[name] = count + 1
    new = store.path.with_suffix(".new")
    new.write_text(json.dumps(store.counts))
    os.replace(new, store.path)

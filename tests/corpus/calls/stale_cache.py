"""It keeps state in its handle, as a lock does, but that state is a bug."""

# /// expect
# ["interleave[add]"]
# seed = 1
# effort = 0.2
# kind = "race-condition"
# at = "os.close(os.open(names.path, os.O_CREAT))"
# omits = { reproducer = "begin_call()  # stay alive" }
# ///

import os

class Names:
    def __init__(self, path):
        self.path = path
        self.is_there = os.path.exists(path)

def open(path): return Names(path)

def add(names):
    if names.is_there:
        return False
    os.close(os.open(names.path, os.O_CREAT))
    names.is_there = True
    return True

def remove(names):
    if names.is_there:
        os.unlink(names.path)
        names.is_there = False

"""The help does not speak of a model that the file lacks."""

# /// expect
# ["interleave[remove]"]
# seed = 1
# kind = "wrong-result"
# at = 'os.unlink(file["path"])'
# help = "fix the code or, if it behaves as intended, write a MODEL that allows this"
# ///

import os

def open(path): return {"path": path, "is_there": os.path.exists(path)}

def add(file):
    if not file["is_there"]:
        os.close(os.open(file["path"], os.O_CREAT))
        file["is_there"] = True

def remove(file):
    if file["is_there"]:
        os.unlink(file["path"])
        file["is_there"] = False

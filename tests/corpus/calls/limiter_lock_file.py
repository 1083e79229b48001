"""A refusal is a finding that names the declaration that excuses it."""

# /// expect
# ["interleave[short]"]
# kind = "race-condition"
# at = 'with file.open("a+") as opened:'
# notes = "decorate allow() with @fencepost.busy(False)"
# ///

import fcntl, pathlib

def open(path): return pathlib.Path(path)

def allow(file):
    with file.open("a+") as opened:
        try:
            fcntl.flock(opened, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
        opened.seek(0)
        return len(opened.read()) < 2 and opened.write("x") == 1

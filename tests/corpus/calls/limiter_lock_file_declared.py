"""The declaration that the finding names excuses the refusal."""

# /// expect
# [interleave]
# effort = 0.2
# status = "passed"
# ///

import fcntl, pathlib
import fencepost

def open(path): return pathlib.Path(path)

@fencepost.busy(False)
def allow(file):
    with file.open("a+") as opened:
        try:
            fcntl.flock(opened, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
        opened.seek(0)
        return len(opened.read()) < 2 and opened.write("x") == 1

"""A waiter that checks its file after locking passes."""

# /// expect
# ["interleave[bump]"]
# seed = 1
# effort = 0.3
# ///

import fcntl, os, pathlib

def open(path): return pathlib.Path(path)

def _lock(path):
    while True:
        descriptor = os.open(path, os.O_CREAT | os.O_WRONLY)
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        if os.fstat(descriptor).st_nlink:
            return descriptor
        os.close(descriptor)

def bump(file):
    descriptor = _lock(file.with_name("lock"))
    try:
        count = len(file.read_text()) if file.exists() else 0
        file.write_text("x" * (count + 1))
        return count
    finally:
        file.with_name("lock").unlink(missing_ok=True)
        os.close(descriptor)

"""A waiter that locks the deleted file is found."""

# /// expect
# ["interleave[bump]"]
# seed = 1
# effort = 0.3
# kind = "race-condition"
# at = 'file.with_name("lock").unlink(missing_ok=True)'
# message = "bump() deletes its lock file, so two concurrent calls can both hold the lock"
# ///

import fcntl, os, pathlib

def open(path): return pathlib.Path(path)

def _lock(path):
    while True:
        descriptor = os.open(path, os.O_CREAT | os.O_WRONLY)
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        if True:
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

"""A lock that an early return keeps needs no fault and no race."""

# /// expect
# ["interleave[register]"]
# seed = 1
# patience_s = 1
# kind = "lock-not-released"
# trigger = "none"
# at = "fcntl.flock(mutex, fcntl.LOCK_EX)"
# message = "register() does not release its lock when it returns False"
# ///

import builtins, fcntl

def open(path): return path, builtins.open(path + ".lock", "a")
def close(handle): handle[1].close()

def register(handle):
    path, mutex = handle
    fcntl.flock(mutex, fcntl.LOCK_EX)
    with builtins.open(path, "a") as file:
        if file.tell():
            return False
        file.write("taken")
    fcntl.flock(mutex, fcntl.LOCK_UN)
    return True

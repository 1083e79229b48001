"""Names that are derived from the time do not collide."""

# /// expect
# ["threads[alert]"]
# seed = 1
# effort = 0.1
# ///

import os, threading, time

THREADS = True

def open(path):
    os.makedirs(path, exist_ok=True)
    return path, threading.Lock()

def alert(handle):
    os.getpid()  # a moment before the lock
    with handle[1]:
        os.getpid()  # and one within it
        os.mkdir(f"{handle[0]}/{time.time():.3f}")

def count(handle):
    with handle[1]:
        return len(os.listdir(handle[0]))

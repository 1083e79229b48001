"""A call that only uses an open file counts as raced."""

# /// expect
# ["interleave[increment]"]
# seed = 1
# effort = 0.2
# disturbed = ["increment"]
# ///

import fcntl, os

def open(path): return os.open(path, os.O_CREAT | os.O_RDWR)
def close(descriptor): os.close(descriptor)
def count(descriptor): return int(os.pread(descriptor, 9, 0) or 0)

def increment(descriptor):
    fcntl.flock(descriptor, fcntl.LOCK_EX)
    os.pwrite(descriptor, b"%d" % (count(descriptor) + 1), 0)
    fcntl.flock(descriptor, fcntl.LOCK_UN)

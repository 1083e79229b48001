"""filelock 4.7.0: Ctrl-C while a ReadWriteLock is being released can deadlock all later acquisitions.

What happens:
    Every later attempt to acquire a ReadWriteLock in the same process blocks forever, regardless of its timeout. The
    window is narrow: 6,000 randomly timed interrupts did not hit it.

Cause:
    In `drain`, `while self._releases and self._lock.acquire(blocking=False):` comes before the `try` block. A
    KeyboardInterrupt between the two leaves this process-wide lock held.

Reproduction:
    This script raises a real SIGINT at exactly that point, and then acquires a lock with a timeout of 1 s in another
    thread.

Suggested fix:
    Move the `acquire` into the `try` block, and release the lock on the way out if this thread owns it (an RLock tracks
    its owner).
"""

import signal
import sys
import tempfile
import threading

from filelock import ReadWriteLock


def ctrl_c(frame, event, function):
    if event == "c_return" and function.__name__ == "acquire" and frame.f_code.co_name == "drain":
        sys.setprofile(None)
        signal.raise_signal(signal.SIGINT)


def acquire_and_release(directory):
    with ReadWriteLock(f"{directory}/lock.db", timeout=1, is_singleton=False).read_lock():
        print("acquired")


directory = tempfile.mkdtemp()
acquire_and_release(directory)
try:
    sys.setprofile(ctrl_c)
    acquire_and_release(directory)
except KeyboardInterrupt:
    thread = threading.Thread(target=acquire_and_release, args=(directory,), daemon=True)
    thread.start()
    thread.join(10)
    print(
        "after the Ctrl-C, with a timeout of 1 s:", "still blocked after 10 s" if thread.is_alive() else "not blocked"
    )

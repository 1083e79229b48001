"""diskcache 5.6.3: Ctrl-C during Cache.set can leave the database locked.

What happens:
    The transaction stays open, and no other process can write until this one exits. The next `set` in the interrupted
    process can fail too, with Timeout.

Cause:
    `Cache._transact` executes BEGIN IMMEDIATE before its `try` block, so a KeyboardInterrupt right after that statement
    skips the rollback.

Reproduction:
    This script interrupts `set` at random times until a transaction is left open. It then tries to write from another
    process, and finally from this one.

Suggested fix:
    Move the BEGIN into the `try` block, so that the existing `except BaseException` handler rolls back.
"""

import random
import signal
import subprocess
import sys
import tempfile

from diskcache import Cache

OTHER_WRITER = "import sys, diskcache; c = diskcache.Cache(sys.argv[1], timeout=5); input(print('open', flush=True)); c.set('key', 1)"
signal.signal(signal.SIGALRM, signal.default_int_handler)  # SIGALRM raises KeyboardInterrupt, like Ctrl-C
cache = Cache(tempfile.mkdtemp(), timeout=5)
other = subprocess.Popen(
    [sys.executable, "-c", OTHER_WRITER, cache.directory], text=True, stdin=-1, stdout=-1, stderr=-1
)
other.stdout.readline()  # wait until the other process has opened the cache
attempt = 0
while not cache._con.in_transaction:  # private API, used only to decide when to stop
    attempt += 1
    try:
        signal.setitimer(signal.ITIMER_REAL, random.uniform(1e-4, 1e-3))
        while True:
            cache.set("key", attempt)
    except KeyboardInterrupt:
        pass
print("after interrupt", attempt, "another process fails:", *other.communicate("\n")[1].splitlines()[-1:])
cache.set("key", "mine")

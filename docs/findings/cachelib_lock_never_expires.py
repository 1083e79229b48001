"""cachelib 0.17.2: FileSystemCache.add fails for a key that has expired.

What happens:
    Once an entry has expired, `get` returns None, but `add` keeps failing until something removes the file. A lock
    whose holder has died is never released, and a rate limit built on `add(key, 1, timeout=3600)`, such as "send this
    email once an hour", works only once.

Cause:
    `FileSystemCache.add` checks only whether the file exists.

Reproduction:
    This script adds a key with a timeout of 1 s in a child process, and calls `get` and `add` 3 s later.

Suggested fix:
    Replace `if not os.path.exists(filename):` with `if not self.has(key):`.

Related:
    #449 fixed the same bug in SimpleCache.
"""

import multiprocessing
import tempfile
import time

from cachelib import FileSystemCache


def acquire(directory):
    print("first process: add() returns", FileSystemCache(directory).add("lock", "mine", timeout=1))


if __name__ == "__main__":
    directory = tempfile.mkdtemp()
    process = multiprocessing.Process(target=acquire, args=(directory,))
    process.start()
    process.join()
    time.sleep(3)
    cache = FileSystemCache(directory)
    print("3 s later: get() returns", cache.get("lock"), "and add() returns", cache.add("lock", "mine", timeout=1))

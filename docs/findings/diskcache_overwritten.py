"""diskcache 5.6.3: Cache.get misses a large value while another process is replacing it.

What happens:
    `get` returns the default although the key exists the whole time.

Cause:
    `Cache.get` reads the row and then opens the file that holds the value. If another process replaces the value
    between the two steps, that file no longer exists.

Reproduction:
    This script reads one key for 5 s while another process keeps overwriting it, and counts the misses.

Suggested fix:
    After a FileNotFoundError, read the row again, and return the default only if the row is gone.

Related:
    #258 looks like the same bug.
"""

import multiprocessing
import tempfile
import time

from diskcache import Cache


def replace(directory: str) -> None:
    with Cache(directory) as cache:
        while True:
            cache.set("key", "b" * 40_000)


if __name__ == "__main__":
    cache = Cache(tempfile.mkdtemp())
    cache.set("key", "a" * 40_000)
    multiprocessing.Process(target=replace, args=(cache.directory,), daemon=True).start()
    end, count, missing = time.time() + 5, 0, 0
    while time.time() < end:
        count += 1
        missing += cache.get("key") is None
    print(f"{missing} of {count} reads returned None")

"""cachelib 0.17.2: two concurrent FileSystemCache.add calls for the same key can both return True.

What happens:
    Two processes can both add the same key successfully. Code that uses `add` as a lock, as is common with memcached
    and Redis, does the work twice.

Cause:
    `FileSystemCache.add` checks whether the file exists and then writes it. Both processes can pass the check before
    either one writes.

Reproduction:
    This script adds the same 2,000 keys from two processes in lockstep, and counts the keys for which both succeeded.

Suggested fix:
    Use `os.link(tmp, filename)` instead of `os.replace`. It fails if the file exists, so only one caller can succeed.
"""

import multiprocessing
import tempfile

from cachelib import FileSystemCache


def add(directory, start, acquired):
    cache = FileSystemCache(directory, threshold=0)
    for number in range(2000):
        start.wait()
        acquired[number] = cache.add(str(number), "mine")


if __name__ == "__main__":
    directory, start = tempfile.mkdtemp(), multiprocessing.Barrier(2)
    acquired = [multiprocessing.Array("b", 2000) for _ in range(2)]
    processes = [multiprocessing.Process(target=add, args=(directory, start, flags)) for flags in acquired]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    print("of 2000 locks,", sum(a and b for a, b in zip(*acquired)), "were acquired by both processes")

"""diskcache 5.6.3: Deque.popleft discards all large items when the process runs out of file descriptors.

What happens:
    In a process that cannot open any more files (EMFILE), `Deque.popleft` deletes every item that is stored in a file,
    and then reports that the deque is empty.

Cause:
    `Cache.pull` and `Deque.popleft` delete an item's row and then read its file. They treat any IOError as "another
    client deleted the item", and continue with the next one.

Reproduction:
    This script stores 10 large items, uses up all file descriptors, and calls `popleft` once.

Suggested fix:
    Replace `except IOError:` with `except FileNotFoundError:`.
"""

import os
import resource
import tempfile

from diskcache import Deque

queue = Deque(directory=tempfile.mkdtemp())
queue.extend(str(number) * 40_000 for number in range(10))
print(len(queue), "items")
resource.setrlimit(resource.RLIMIT_NOFILE, (100, 100))
descriptors = []
try:
    while True:
        descriptors.append(os.open("/dev/null", os.O_RDONLY))
except OSError as error:
    print(error)
try:
    queue.popleft()
except IndexError as error:
    print("popleft:", error)
for descriptor in descriptors:
    os.close(descriptor)
print(len(queue), "items")

"""persist-queue 1.1.0: two processes that share a SQLiteAckQueue receive the same item.

What happens:
    The same item is delivered to two processes. According to #132, multiple processes are not supported, but the README
    does not say so.

Cause:
    There are two causes. (1) When the queue is opened, `auto_resume` requeues items that a running process still holds.
    (2) `get` selects and updates an item in two separate transactions.

Reproduction:
    This script first opens the queue a second time while an item is held. It then drains 300 items from two processes,
    and counts the duplicates.

Suggested fix:
    State the limitation in the README. `UPDATE ... WHERE status = ... RETURNING` would fix the second cause.
"""

import collections
import multiprocessing as mp
import tempfile

import persistqueue


def drain(path, start, results):
    queue = persistqueue.SQLiteAckQueue(path, auto_resume=False)
    start.wait()
    received = []
    try:
        while True:
            item = queue.get(block=False, raw=True)
            received.append(item["data"])
            queue.ack(id=item["pqid"])
    except persistqueue.Empty:
        results.put(received)


if __name__ == "__main__":
    path = tempfile.mkdtemp()
    a = persistqueue.SQLiteAckQueue(path)
    a.put("job")
    held = a.get()
    b = persistqueue.SQLiteAckQueue(path)
    print("1. A holds", held, "- B opens the queue and gets", b.get(block=False))
    path = tempfile.mkdtemp()
    queue = persistqueue.SQLiteAckQueue(path)
    for n in range(300):
        queue.put(n)
    queue.close()
    start, results = mp.Barrier(2), mp.Queue()
    consumers = [mp.Process(target=drain, args=(path, start, results)) for _ in range(2)]
    for process in consumers:
        process.start()
    received = results.get() + results.get()
    for process in consumers:
        process.join()
    print(
        "2. of 300 items,",
        sum(count > 1 for count in collections.Counter(received).values()),
        "were delivered to both processes",
    )

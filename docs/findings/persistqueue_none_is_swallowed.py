"""persist-queue 1.1.0: SQLiteAckQueue and FIFOSQLiteQueue consume a None item without returning it.

What happens:
    Many programs put None on a queue to tell their workers to stop. `get` takes the row, but then raises Empty or
    blocks forever. FIFOSQLiteQueue also deletes the item.

Cause:
    `get` cannot distinguish an item that is None from the None that `_pop` returns when there is no row.

Reproduction:
    For each of the two classes, this script puts None and "next", and then calls `get`.

Suggested fix:
    Have `_pop` return a private sentinel when there is no row, so that None is an ordinary item.

Related:
    #79 fixed this for 0, but not for None.
"""

import tempfile

import persistqueue

for queue_class in (persistqueue.SQLiteAckQueue, persistqueue.FIFOSQLiteQueue):
    queue = queue_class(tempfile.mkdtemp())
    queue.put(None)
    queue.put("next")
    print(queue_class.__name__, "size", queue.qsize(), end=": ")
    try:
        print("got", queue.get(block=False))
    except persistqueue.Empty:
        print(
            "get() raised Empty although 'next' is queued; size now",
            queue.qsize(),
            "rows",
            [(row["data"], row.get("status")) for row in queue.queue()],
        )

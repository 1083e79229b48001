"""kombu 5.7.0: with the SQLAlchemy transport, concurrent first use of a queue raises IntegrityError.

What happens:
    With `sqla+sqlite://`, when several processes use a new queue at the same time, some of them fail with "UNIQUE
    constraint failed: kombu_queue.name".

Cause:
    Each process tries to insert the queue's row, and `_get_or_create` does not handle the conflict.

Reproduction:
    This script has 4 processes put a message on a new queue at once, repeats that 10 times, and counts the outcomes.

Suggested fix:
    Also catch IntegrityError in `_get_or_create`, and look the queue up again after the rollback.

Related:
    galaxyproject/galaxy#8897 reports the same error.
"""

import collections
import multiprocessing
import os
import tempfile

from kombu import Connection


def put_first_message(path, name, barrier, results):
    connection = Connection(f"sqla+sqlite:///{path}")
    connection.SimpleQueue("old")  # the tables already exist
    barrier.wait()
    try:
        connection.SimpleQueue(name).put("a")
        results.put("ok")
    except Exception as error:
        results.put(str(error).splitlines()[0])


if __name__ == "__main__":
    spawn, path = multiprocessing.get_context("spawn"), os.path.join(tempfile.mkdtemp(), "broker.db")
    Connection(f"sqla+sqlite:///{path}").SimpleQueue("old")
    results, barrier = spawn.Queue(), spawn.Barrier(4)
    for number in range(10):
        processes = [
            spawn.Process(target=put_first_message, args=(path, f"new{number}", barrier, results)) for _ in range(4)
        ]
        for process in processes:
            process.start()
        for process in processes:
            process.join()
    print(collections.Counter(results.get() for _ in range(40)))

"""eventsourcing 9.5.6: when several processes start on a new SQLite database, some fail at once, despite `lock_timeout`.

What happens:
    `create_table()` raises "database is locked" within milliseconds, although `lock_timeout` is a minute.

Cause:
    The first connection runs `PRAGMA journal_mode=WAL`. That reads the file and then needs an exclusive lock. Waiting for
    it could deadlock, so SQLite refuses at once if another connection is writing, whatever the timeout.

Reproduction:
    This script has 4 processes open a new database at once, repeats that 500 times, and counts the outcomes.

Suggested fix:
    In `_create_connection`, retry the switch to WAL until `lock_timeout` has passed.
"""

import collections
import multiprocessing
import os
import tempfile

from eventsourcing.sqlite import SQLiteApplicationRecorder, SQLiteDatastore

PROCESSES = 4
ROUNDS = 500


def start(directory, barrier, results):
    for number in range(ROUNDS):
        barrier.wait()
        try:
            datastore = SQLiteDatastore(os.path.join(directory, f"{number}.db"), lock_timeout=60)
            SQLiteApplicationRecorder(datastore).create_table()
            results.put("ok")
        except Exception as error:
            results.put(repr(error))


if __name__ == "__main__":
    spawn = multiprocessing.get_context("spawn")
    arguments = (tempfile.mkdtemp(), spawn.Barrier(PROCESSES), spawn.Queue())
    processes = [spawn.Process(target=start, args=arguments) for _ in range(PROCESSES)]
    for process in processes:
        process.start()
    print(collections.Counter(arguments[2].get() for _ in range(PROCESSES * ROUNDS)))

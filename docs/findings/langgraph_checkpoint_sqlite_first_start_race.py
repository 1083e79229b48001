"""langgraph-checkpoint-sqlite 3.1.2: when several processes set up a new database, some fail despite the timeout.

What happens:
    `setup()` raises "database is locked" within milliseconds, although the timeout is a minute. The first call of any
    other method runs `setup()`, too.

Cause:
    `setup()` runs `PRAGMA journal_mode=WAL`. That reads the file and then needs an exclusive lock. Waiting for
    it could deadlock, so SQLite refuses at once if another connection is writing, whatever the timeout.

Reproduction:
    This script has 4 processes open a new database at once, repeats that 500 times, and counts the outcomes.

Suggested fix:
    In `setup` of both `SqliteSaver` and `AsyncSqliteSaver`, retry the switch to WAL after a lock error.
"""

import collections
import multiprocessing
import os
import sqlite3
import tempfile

from langgraph.checkpoint.sqlite import SqliteSaver

PROCESSES = 4
ROUNDS = 500


def start(directory, barrier, results):
    for number in range(ROUNDS):
        barrier.wait()
        try:
            SqliteSaver(sqlite3.connect(os.path.join(directory, f"{number}.db"), timeout=60)).setup()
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

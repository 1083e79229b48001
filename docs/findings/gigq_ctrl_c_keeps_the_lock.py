"""gigq 0.5.1: Ctrl-C while a worker polls for a job leaves the database locked.

What happens:
    No other client can submit a job until the interrupted process exits.

Cause:
    `Worker._claim_job` does not roll back its EXCLUSIVE transaction on KeyboardInterrupt.

Reproduction:
    This script interrupts `_claim_job` repeatedly until another connection cannot get the write lock.

Suggested fix:
    Guard the code after the BEGIN in `Worker._claim_job` with `except BaseException: conn.rollback(); raise`.
"""

import logging
import signal
import sqlite3
import tempfile

from gigq import Job, JobQueue, Worker

logging.disable(logging.CRITICAL)
path = tempfile.mkdtemp() + "/jobs.db"
JobQueue(path).submit(Job(name="j", function=print))
worker = Worker(path)
signal.signal(signal.SIGALRM, signal.default_int_handler)  # SIGALRM raises KeyboardInterrupt, like Ctrl-C
for attempt in range(1, 5000):
    try:
        signal.setitimer(signal.ITIMER_REAL, 0.001 + attempt % 100 * 1e-5)
        while True:
            worker._claim_job()
    except KeyboardInterrupt:
        pass
    try:
        sqlite3.connect(path, timeout=1).execute("BEGIN IMMEDIATE")
    except sqlite3.OperationalError as error:
        raise SystemExit(f"after interrupt {attempt}, another connection fails: {error}")

"""APScheduler 3.11.3: locking the job store for 6 seconds stops the scheduler permanently.

What happens:
    If the job store raises an error while the scheduler updates a job, no job runs again, although `running` is still
    True. SQLite raises "database is locked" when another process holds the lock for longer than the timeout.

Cause:
    After starting a job, `_process_jobs` saves its next run time with `update_job`. An exception from that call is not
    caught, and terminates the scheduler's thread.

Reproduction:
    This script runs a job every second while another process holds the write lock for 6 seconds. It then prints the
    remaining threads and `running`.

Suggested fix:
    Exceptions from `get_due_jobs` are already caught. Handle those from the rest of `_process_jobs` in the same way,
    and retry after `jobstore_retry_interval`.

Related:
    Users have run into this in Flexget/Flexget#1371.
"""

import os
import subprocess
import sys
import tempfile
import threading
import time
from datetime import datetime

from apscheduler.jobstores.sqlalchemy import SQLAlchemyJobStore
from apscheduler.schedulers.background import BackgroundScheduler

WRITER = "import sqlite3, sys, time; con = sqlite3.connect(sys.argv[1]); con.execute('BEGIN IMMEDIATE'); time.sleep(6)"
path = os.path.join(tempfile.mkdtemp(), "jobs.db")


def tick() -> None:
    print(datetime.now().time(), "job ran")


scheduler = BackgroundScheduler(jobstores={"default": SQLAlchemyJobStore(f"sqlite:///{path}")})
scheduler.start()
scheduler.add_job(tick, "interval", seconds=1, id="tick")
time.sleep(2.5)
subprocess.run([sys.executable, "-c", WRITER, path])
print(datetime.now().time(), "the other process has exited")
time.sleep(10)
print(
    datetime.now().time(), "threads:", [thread.name for thread in threading.enumerate()], "running:", scheduler.running
)

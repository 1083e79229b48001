"""huey 3.5.5: SqliteHuey loses scheduled tasks if the database is locked for longer than the busy timeout.

What happens:
    If another client holds the write lock for longer than the timeout, `enqueue` raises "database is locked". The
    scheduler logs the error, and the task is no longer in any table. Tasks are also lost if the consumer is killed at
    this point.

Cause:
    The scheduler removes all due tasks from the schedule, commits, and then enqueues them one by one.

Reproduction:
    This script schedules 1,000 tasks, takes the write lock as soon as they leave the schedule, and counts the lost
    tasks. The optional argument is the busy timeout in seconds (default: 0.5).

Suggested fix:
    Move the tasks in one transaction (`INSERT INTO task ... SELECT ... FROM schedule`, then DELETE). Calling
    `add_to_schedule` after a failed `enqueue` would cover the lock timeout, but not the kill.

Related:
    #915 describes this for 3.4.0. It still happens in 3.5.5.
"""

import datetime
import logging
import signal
import sqlite3
import sys
import tempfile
import time

from huey import SqliteHuey

logging.disable(logging.CRITICAL)
signal.alarm(120)
busy_timeout = float(sys.argv[1]) if sys.argv[1:] else 0.5  # pass 5 to use SqliteHuey's default
path = tempfile.mkdtemp() + "/huey.db"
huey, ran, TASKS = SqliteHuey(filename=path, timeout=busy_timeout), [], 1000


@huey.task()
def remind(n):
    ran.append(n)


eta = datetime.datetime.now() + datetime.timedelta(seconds=15)
for n in range(TASKS):
    remind.schedule(args=(n,), eta=eta)
consumer = huey.create_consumer(workers=1, periodic=False, scheduler_interval=1)
consumer.start()
while huey.pending_count():
    time.sleep(0.05)
print("scheduled", huey.scheduled_count())

con = sqlite3.connect(path, isolation_level=None, timeout=20)  # stands in for a long report, import or VACUUM
while con.execute("SELECT count(*) FROM schedule").fetchone()[0]:
    pass
con.execute("BEGIN IMMEDIATE")
time.sleep(2.4 * busy_timeout)
con.execute("COMMIT")
before = None
while before != (before := (len(ran), huey.scheduled_count(), huey.pending_count())):
    time.sleep(2 + busy_timeout)  # wait until the counts stop changing
remaining = huey.scheduled_count() + huey.pending_count()
print("ran", len(set(ran)), "- still scheduled or queued", remaining, "- lost", TASKS - len(set(ran)) - remaining)
consumer.stop(graceful=True)

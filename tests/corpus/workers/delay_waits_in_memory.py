"""A job that waits in memory outlasts its lease."""

# /// expect
# ["together[long delay, delay_s=7200]"]
# kind = "job-duplicated"
# reproduction = "not_run"
# message = "if its delay is longer than its lease (with delay_s=7200)"
# ///

import signal, sqlite3, threading, time
from fencepost import did

LEASE_S = 10

def connect():
    return sqlite3.connect("queue.db", isolation_level=None)

def make():
    connect().executescript("PRAGMA journal_mode = WAL; CREATE TABLE jobs (job, due, lease DEFAULT 0)")

def put(job, delay_s=(0, 7200)):
    connect().execute("INSERT INTO jobs (job, due) VALUES (?, ?)", (job, time.time() + delay_s))

def run(job):
    did(job)
    connect().execute("DELETE FROM jobs WHERE job = ?", (job,))

def worker():
    stop = []
    signal.signal(signal.SIGTERM, lambda *_: stop.append(True))
    db = connect()
    while not stop:
        claim = "UPDATE jobs SET lease = :now + 10 WHERE lease < :now RETURNING job, due"
        for job, due in db.execute(claim, {"now": time.time()}).fetchall():
            threading.Timer(due - time.time(), run, [job]).start()
        time.sleep(0.2)

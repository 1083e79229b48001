"""Recovery at the start does not excuse a worker."""

# /// expect
# ["killed[the start of job a #1]"]
# kind = "job-lost"
# at = "did(name)"
# reproduction = "not_run"
# message = "job 'a' is lost if only the job's process is killed while running the job"
# reproducer = "deployment.kill_process(worker)"
# ///

import os, sqlite3, time
from fencepost import did

def connect():
    con = sqlite3.connect("queue.db", isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, name TEXT, status TEXT DEFAULT 'new')")
    return con

def put(job):
    connect().execute("INSERT INTO jobs (name) VALUES (?)", (job,))

def run(sql):
    con = connect()
    rows = con.execute(sql).fetchall()
    con.close()  # a connection must not cross a fork
    return rows

def worker():
    run("UPDATE jobs SET status = 'new' WHERE status = 'taken'")
    first = "(SELECT min(id) FROM jobs WHERE status = 'new')"
    while True:
        for id, name in run(f"UPDATE jobs SET status = 'taken' WHERE id = {first} RETURNING id, name"):
            if os.fork() == 0:
                did(name)
                run(f"UPDATE jobs SET status = 'done' WHERE id = {id}")
                os._exit(0)
            if os.wait()[1]:
                run(f"DELETE FROM jobs WHERE id = {id}")
        time.sleep(0.05)

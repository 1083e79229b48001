# /// expect
# ["killed[did b #1]"]
# kind = "job-duplicated"
# at = "send(name)"
# message = "job 'b' runs twice if the worker is killed just after running the job"
# ///

import multiprocessing, os, sqlite3

def connect():
    con = sqlite3.connect("queue.db", isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, name TEXT, status TEXT DEFAULT 'new')")
    return con

def put(job):
    connect().execute("INSERT INTO jobs (name) VALUES (?)", (job,))

def finish(con, id):
    con.execute("UPDATE jobs SET status = 'done' WHERE id = ?", (id,))

def send(job):
    os.mkdir("really sent")

EFFECTS = [send]
PROMISE = "exactly once"

def run_job(id, name):
    os.setsid()
    send(name)
    finish(connect(), id)

def worker():
    for row in connect().execute("SELECT id, name FROM jobs WHERE status = 'new'").fetchall():
        child = multiprocessing.get_context("spawn").Process(target=run_job, args=row)
        child.start()
        child.join()

"""The sources of check files with whole workers, and the means to run Fencepost on them."""

import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from fencepost.gate.runner import Runner

SQLITE_QUEUE = """
import signal, sqlite3, sys, time
from fencepost import did

def connect():
    con = sqlite3.connect("queue.db", isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, name TEXT, status TEXT DEFAULT 'new')")
    return con

def put(job):
    connect().execute("INSERT INTO jobs (name) VALUES (?)", (job,))

def finish(con, id):
    con.execute("UPDATE jobs SET status = 'done' WHERE id = ?", (id,))
"""

MARKING_WORKER = """
def worker():
    con = connect()
    while True:
        first = "(SELECT min(id) FROM jobs WHERE status = 'new')"
        row = con.execute(f"UPDATE jobs SET status = 'taken' WHERE id = {first} RETURNING id, name").fetchone()
        if row:
            did(row[1])
            finish(con, row[0])
        else:
            time.sleep(0.05)
"""
"""Marks a job as taken, but never recovers the job of a dead worker."""

PEEKING_WORKER = """
PROMISE = "exactly once"

class TimeLimit(BaseException):  # so that no `except Exception` of a job catches it
    pass

def raise_time_limit(*_):
    raise TimeLimit

def worker():
    signal.signal(signal.SIGALRM, raise_time_limit)
    con = connect()
    while True:
        row = con.execute("SELECT id, name FROM jobs WHERE status = 'new'").fetchone()
        try:
            signal.alarm(60)
            if row:
                did(row[1])
                time.sleep(0.01)
                finish(con, row[0])
            signal.alarm(0)
        except TimeLimit:
            pass
        time.sleep(0 if row else 0.05)
"""
"""Runs a job without claiming it, under a time limit."""

LEASING_WORKER = """
PROMISE = {"killed": "exactly once"}
con = connect()  # each process has its own

def worker():
    first = "(SELECT min(id) FROM jobs WHERE status = 'new' OR status < datetime('now'))"
    take = f"UPDATE jobs SET status = datetime('now', '+9 minutes') WHERE id = {first} RETURNING id, name"
    while row := con.execute(take).fetchone():
        did(row[1])
        finish(con, row[0])
"""
"""Leases a job by the clock of SQLite. SIGTERM terminates it immediately."""

REDIS_QUEUE = """
import os, select, time, psutil, redis
from fencepost import did

def connect():
    return redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)

def put(job):
    connect().rpush("jobs", job)
"""

POPPING_WORKER = """
def worker():
    queue = connect()
    while True:
        try:
            if job := queue.blpop("jobs", timeout=1):
                did(job[1])
        except redis.ConnectionError:
            pass
"""
"""Removes a job from Redis before running it."""


def marking_worker(*on_start):
    """Return ``MARKING_WORKER`` with statements that it runs once it has connected."""
    return MARKING_WORKER.replace("con = connect()", "\n    ".join(["con = connect()", *on_start]))


IGNORE_SIGTERM = "signal.signal(signal.SIGTERM, signal.SIG_IGN)"


class Outcome(NamedTuple):
    status: int
    output: str


def write_check_file(directory, source) -> Path:
    path = directory / "mine.py"
    path.write_text(source)
    return path


def runner_for(directory, source):
    return Runner(write_check_file(directory, source))


def run_fencepost(directory, source, *arguments):
    """Run the command line in this directory, in which ``mine.py`` has this source."""
    write_check_file(directory, source)
    command = [sys.executable, "-m", "fencepost", *arguments]
    process = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)  # noqa: S603
    return Outcome(process.returncode, process.stdout + process.stderr)

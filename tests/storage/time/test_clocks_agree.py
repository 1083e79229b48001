"""A correct target that compares two clocks passes its checks: Python's, those of files, and those of its forks."""

from dataclasses import replace
from pathlib import Path

import pytest

from fencepost.gate.runner import Runner, Status

EFFORTS = {"interleave": 0.2}  # each stage still runs, but the full effort takes a minute for each lock
GUIDE = (Path(__file__).parents[3] / "docs" / "recipes.md").read_text(encoding="utf-8")
LOCK_MODEL = GUIDE.partition("class Lock(Model)")[2].partition("def open")[0]

EXPIRING_LOCK = """
import builtins, fcntl, os, time
from contextlib import contextmanager, suppress
from fencepost import Call, Model

class Lock(Model){model}

def open(path):
    return path

def close(path):
    pass

@contextmanager
def guarded(path):
    with builtins.open(path + ".guard", "w") as guard:
        fcntl.flock(guard, fcntl.LOCK_EX)
        yield holder(path)

def holder(path):
    with suppress(FileNotFoundError):
        if time.time() - {modified_at} < 10:
            return builtins.open(path).read()
    return ""

def take(path, who):
    with guarded(path) as other:
        if not other:
            with builtins.open(path + ".new", "w") as file:
                file.write(who)
            os.replace(path + ".new", path)
        return not other

def free(path, who):
    with guarded(path) as other:
        if other == who:
            os.remove(path)
        return other == who

def observe(path):
    who = holder(path)
    return (who, 10) if who else ("", 0)
"""

QUEUE_ORDERED_BY_TIME = """
import sqlite3, time, uuid
from fencepost import LeaseQueue

MODEL = LeaseQueue(lease_s=60)

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    columns = "id TEXT PRIMARY KEY, text, put_at, token DEFAULT 0, free_at DEFAULT 0"
    con.execute(f"CREATE TABLE IF NOT EXISTS jobs ({columns}) WITHOUT ROWID")
    return con

def put(q, job):
    q.execute("BEGIN IMMEDIATE")
    q.execute("INSERT INTO jobs (id, text, put_at) VALUES (?, ?, ?)", (uuid.uuid4().hex, job, time.time()))
    q.execute("COMMIT")

def claim(q):
    first = "(SELECT id FROM jobs WHERE free_at <= ? ORDER BY put_at LIMIT 1)"
    take = f"UPDATE jobs SET token = token + 1, free_at = ? WHERE id = {first} RETURNING text, id, token"
    row = q.execute(take, (time.time() + 60, time.time())).fetchone()
    return row and (row[0], row[1:])

def ack(q, ticket):
    return q.execute("DELETE FROM jobs WHERE id = ? AND token = ?", ticket).rowcount == 1

def nack(q, ticket):
    change = "UPDATE jobs SET free_at = 0, token = token + 1 WHERE id = ? AND token = ?"
    return q.execute(change, ticket).rowcount == 1
"""


def assert_passes(check_file, techniques):
    with Runner(check_file) as runner:
        checks = [replace(check, effort=EFFORTS.get(check.technique, 1)) for check in runner.checks]
        results = {check.name: runner.run(check) for check in checks if check.technique in techniques}
    assert {result.status for result in results.values()} == {Status.PASSED}, results


@pytest.mark.slow
@pytest.mark.parametrize(
    "modified_at",
    [
        "os.stat(path).st_mtime",
        "os.path.getctime(path)",
        "max((file.stat().st_mtime for file in os.scandir(os.path.dirname(path)) if file.path == path), default=0)",
    ],
    ids=["stat", "getctime", "scandir"],
)
def test_a_lock_may_expire_by_the_age_of_its_file(modified_at, tmp_path):
    check_file = tmp_path / "lock.py"
    check_file.write_text(EXPIRING_LOCK.format(model=LOCK_MODEL, modified_at=modified_at))
    assert_passes(check_file, {"replay", "interleave", "interrupt", "crowd", "kill"})


@pytest.mark.slow
def test_concurrent_processes_may_order_jobs_by_the_time_of_day(tmp_path):
    check_file = tmp_path / "jobs.py"
    check_file.write_text(QUEUE_ORDERED_BY_TIME)
    assert_passes(check_file, {"crowd"})

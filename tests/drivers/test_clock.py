"""All clocks agree that a program can compare."""

from __future__ import annotations

from pathlib import Path

import pytest

from fencepost.runner import Runner

DOCS = (Path(__file__).parents[2] / "docs" / "your-system.md").read_text(encoding="utf-8")
OLD_ENOUGH = """
import builtins, fcntl, os, time
from contextlib import contextmanager, suppress
from fencepost import Call, Model

class Lock(Model){}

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
        if time.time() - {} < 10:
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


@pytest.mark.parametrize(
    "changed",
    [
        "os.stat(path).st_mtime",
        "os.path.getctime(path)",
        "max((each.stat().st_mtime for each in os.scandir(os.path.dirname(path)) if each.path == path), default=0)",
    ],
)
def test_a_lock_may_end_when_its_file_is_old(changed: str, tmp_path: Path) -> None:
    model = DOCS.partition("class Lock(Model)")[2].partition("def open")[0]
    (tmp_path / "right.py").write_text(OLD_ENOUGH.format(model, changed))
    with Runner(tmp_path / "right.py") as runner:
        told = {
            str(check): runner.run(check).headline
            for check in runner.checks
            if check.technique in ("replay", "interleave", "interrupt", "crowd", "kill")
        }
    assert set(told.values()) == {""}, told


BY_TIME = """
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


def test_jobs_may_be_ordered_by_the_time_of_day(tmp_path: Path) -> None:
    (tmp_path / "right.py").write_text(BY_TIME)
    with Runner(tmp_path / "right.py") as runner:
        told = [runner.run(check).headline for check in runner.checks if check.technique == "crowd"]
    assert set(told) == {""}

"""Small check files that tests of several packages use, and helpers that run checks on them."""

from pathlib import Path

from fencepost.gate.runner import Check, Result, Runner, RunSettings

COUNTERS = """
import sqlite3
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t (k PRIMARY KEY, n)")
    return con
def total(con): return con.execute("SELECT total(n) FROM t").fetchone()[0]
def _add(con, key):
    rows = con.execute("SELECT n FROM t WHERE k = ?", (str(key),)).fetchall()
    con.execute("INSERT OR REPLACE INTO t VALUES (?, ?)", (str(key), rows[0][0] + 1 if rows else 1))
"""
"""A check file without a model that still needs an operation that writes. ``_add`` can lose an update."""

RACY = COUNTERS + "def add(con, key='a'): _add(con, key)\n"
"""A complete check file with a lost update."""

REDIS_LIST = """
import os, redis
def open(url): return redis.Redis.from_url(url)
def put(q, text: str): q.rpush("jobs", text)
def left(q): return q.llen("jobs")
"""
"""A check file on Redis that is correct."""


def write_check_file(directory: Path, text: str) -> Path:
    """Write the text to ``mine.py``, and return its path."""
    path = directory / "mine.py"
    path.write_text(text)
    return path


def run_checks(path: Path, *checks: Check, settings: RunSettings | None = None) -> list[Result]:
    """Load a file in a new runner, and return the result of each check."""
    with Runner(path, settings) as runner:
        return [runner.run(check) for check in checks]


def run_check(path: Path, check: Check, settings: RunSettings | None = None) -> Result:
    """Load a file in a new runner, and return the result of one check."""
    (result,) = run_checks(path, check, settings=settings)
    return result

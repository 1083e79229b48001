"""A check file with a model: a counter, on each kind of storage, into whose ``add`` a test can insert code."""

import textwrap
from pathlib import Path

from fencepost.gate.runner import Check, Result
from tests.check_files import run_check, write_check_file

TEMPLATE = """
import os, signal, threading
from fencepost import Call, Model

class Counter(Model):
    empty = 0
    probes = [Call("add")]

    def actions(self, state):
        return [Call("add")] if state < 6 else []

    def add(self, state):
        return state + 1, state + 1

MODEL = Counter()
LOG = os.open(__file__ + ".log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)

def _is_in_a_fork():  # of the check, which leads its process group
    return os.getpid() != os.getpgrp()

def open(path):
    os.write(LOG, b".")
    return dict(con=_connect(path), calls=0)

def close(q):
    q["con"].close()

def add(q):
    q["calls"] += 1
{before_add}
    return _add(q["con"])
"""
SQL = """
def _connect(path):
    con = {connect}
    con.execute("CREATE TABLE IF NOT EXISTS a AS SELECT 0 AS v")
    return con

def _add(con):
    return con.execute("UPDATE a SET v = v + 1 RETURNING v").fetchall()[0][0]
"""
REDIS = """
import redis

_connect = redis.from_url

def _add(con):
    return con.incr("v")
"""
REDIS_WITH_A_SCRIPT = """
import redis

def _connect(url):
    con = redis.from_url(url)
    con.digest = con.script_load("return redis.call('INCR', KEYS[1])")
    return con

def _add(con):
    return con.evalsha(con.digest, 1, "v")
"""
IN_WAL_MODE = 'sqlite3.connect(path, isolation_level=None); con.execute("PRAGMA journal_mode = WAL")'
STORAGES = {
    "sqlite": "import sqlite3" + SQL.format(connect="sqlite3.connect(path, isolation_level=None)"),
    "postgres": "import psycopg" + SQL.format(connect="psycopg.connect(path, autocommit=True)"),
    "redis": REDIS,
    "sqlite in WAL mode": "import sqlite3" + SQL.format(connect=IN_WAL_MODE),
    "redis with a script that is loaded once": REDIS_WITH_A_SCRIPT,
}


def counter_source(before_add: str = "", storage: str = "sqlite") -> str:
    return TEMPLATE.format(before_add=textwrap.indent(before_add, "    ")) + STORAGES[storage]


def check_counter(
    directory: Path, before_add: str = "", *, storage: str = "sqlite", technique: str = "interleave"
) -> Result:
    """Check a counter that runs this code at the start of each ``add``. A call hangs after two seconds."""
    text = counter_source(before_add, storage)
    return run_check(write_check_file(directory, text), Check(technique, "add", seed=1, patience_s=2))


def read_log(directory: Path) -> str:
    """Return what the counter has written to ``LOG``: a dot for each ``open``, and whatever the test has added."""
    return (directory / "mine.py.log").read_text()

"""A call that gets a lock after another one reads a later time."""

import pytest

from fencepost.gate.engine.handover import Handover
from fencepost.gate.runner import Check
from fencepost.storage.time.clock import VirtualClock
from tests.gate.techniques.support import assert_passed, check_source

UNDER_A_FILE_LOCK = """
import fcntl, pathlib, time
def open(path):
    pathlib.Path(path).mkdir(exist_ok=True)
    return pathlib.Path(path)
def _locked(folder):
    lock = folder.with_suffix(".lock").open("a")
    fcntl.flock(lock, fcntl.LOCK_EX)
    return lock
def alert(folder):
    with _locked(folder):
        (folder / f"{time.time():.3f}").touch()
def count(folder):
    with _locked(folder):
        return len(list(folder.iterdir()))
"""
UNDER_A_LOCK_OF_TASKS = """
import asyncio, sqlite3, time
async def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS alerts (time PRIMARY KEY)")
    return con, asyncio.Lock()
async def alert(handle):
    con, lock = handle
    async with lock:
        await asyncio.sleep(0)
        con.execute("INSERT OR IGNORE INTO alerts VALUES (?)", (time.time(),))
async def count(handle):
    return handle[0].execute("SELECT count(*) FROM alerts").fetchone()
"""
UNDER_A_LOCK_OF_THREADS = """
import os, threading, time
THREADS = True
def open(path):
    os.makedirs(path, exist_ok=True)
    return path, threading.Lock()
def alert(handle):
    os.getpid()  # a moment before the lock
    with handle[1]:
        os.getpid()  # and one within it
        os.mkdir(f"{handle[0]}/{time.time():.3f}")
def count(handle):
    with handle[1]:
        return len(os.listdir(handle[0]))
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "technique"),
    [(UNDER_A_FILE_LOCK, "interleave"), (UNDER_A_LOCK_OF_TASKS, "interleave"), (UNDER_A_LOCK_OF_THREADS, "threads")],
    ids=["processes", "tasks", "threads"],
)
def test_names_that_are_derived_from_the_time_do_not_collide(tmp_path, source, technique):
    assert_passed(check_source(tmp_path, source, Check(technique, "alert", seed=1, effort=0.1)))


def test_time_passes_only_if_another_call_has_run():
    clock = VirtualClock()
    handover = Handover(clock)
    with clock.frozen():
        start = clock.now()
        handover.pause()
        handover.resume()
        assert clock.now() == start

        clock.advance(1)  # another call starts, while this one waits for a lock
        handover.resume()
        assert clock.now() > start + 1

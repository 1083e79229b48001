"""A diagnostic names the kind, the line and the difference, and falls back on a general kind when in doubt.

Each check file marks the line that its diagnostic must point to. ``tests/findings/explain`` has an example of every
kind.
"""

import shutil

import pytest

from fencepost.findings.diagnostics import Role
from fencepost.findings.kinds import Kind, Trigger
from fencepost.gate.runner import Check, Status
from tests.check_files import run_check, write_check_file

pytestmark = pytest.mark.integration

needs_strace = pytest.mark.skipif(not shutil.which("strace"), reason="strace is not installed")

ACCOUNTS = """
import sqlite3
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS a, 0 AS b")
    return con
def both(con): return con.execute("SELECT a, b FROM t").fetchone()
"""
TWO_WRITES = """
def move(con):
    con.execute("UPDATE t SET a = a - 1")  # here
    con.execute("UPDATE t SET b = b + 1")
"""
SETTINGS = """
import builtins, json, os
def open(path): return path
def all(path):
    if not os.path.exists(path):
        return {}
    with builtins.open(path) as file:
        return json.load(file)
def set(path, name: str, value: int):
    settings = all(path) | {name: value}
    with builtins.open(path, "w") as file:  # here
        json.dump(settings, file)
"""


def diagnose(directory, source, technique, part="short", **options):
    result = run_check(write_check_file(directory, source), Check(technique, part, seed=1, **options))
    assert result.status is Status.FAILED, result.message
    diagnostic = result.finding.diagnostic
    assert result.message == diagnostic.message
    assert diagnostic.location.source.endswith("# here")
    return diagnostic


def rows(diagnostic):
    return [(entry.actor, entry.text) for entry in diagnostic.timeline]


def test_a_lost_update_shows_both_calls_in_the_order_of_their_accesses(tmp_path):
    source = """
def add(con):
    (a,) = con.execute("SELECT a FROM t").fetchone()
    con.execute("UPDATE t SET a = ?", (a + 1,))  # here
"""
    diagnostic = diagnose(tmp_path, ACCOUNTS + source, "interleave")
    assert (diagnostic.kind, diagnostic.trigger) == (Kind.LOST_UPDATE, Trigger.CONCURRENCY)
    assert diagnostic.message == "two concurrent calls of add() lose one of the writes"
    assert diagnostic.actors == ["process A", "process B"]
    assert rows(diagnostic) == [
        (0, "add()"),
        (0, "SELECT a FROM t"),
        (1, "add()"),
        (1, "SELECT a FROM t"),
        (1, "UPDATE t SET a = 1"),
        (0, "UPDATE t SET a = 1"),
    ]
    assert (
        str(diagnostic.difference)
        == "both() returned (1, 0); every sequential order with the results above gives (2, 0)"
    )
    assert "BEGIN IMMEDIATE" in diagnostic.help


def test_a_race_is_blamed_on_the_function_that_both_reads_and_writes(tmp_path):
    source = """
def _save(con, a): con.execute("UPDATE t SET a = ?", (a,))
def add(con):
    a, _ = both(con)
    _save(con, a + 1)  # here
"""
    assert diagnose(tmp_path, ACCOUNTS + source, "interleave").location.function == "add"


def test_a_double_claim_loses_no_update(tmp_path):
    source = """
def claim(con):
    if both(con)[0]:
        return False
    con.execute("UPDATE t SET a = 1")  # here
    return True
"""
    diagnostic = diagnose(tmp_path, ACCOUNTS + source, "interleave")
    assert diagnostic.kind is Kind.CHECK_THEN_ACT
    assert str(diagnostic.difference) == "in process A, claim() returned True; expected False"


def test_a_race_without_a_stale_read_gets_the_general_kind(tmp_path):
    source = """
def next_id(con):
    con.execute("UPDATE t SET a = a + 1")
    return con.execute("SELECT a FROM t").fetchone()[0]  # here
"""
    assert diagnose(tmp_path, ACCOUNTS + source, "interleave").kind is Kind.RACE_CONDITION


@pytest.mark.parametrize(
    ("technique", "message"),
    [
        ("kill", "move() leaves a partial write if its process is killed"),
        ("interrupt", "move() leaves a partial write if it is interrupted by Ctrl-C"),
        ("blocked", "move() leaves a partial write if another client holds a lock that it needs"),
        ("interleave", "a concurrent call of both() sees a partial write of move()"),
    ],
)
def test_every_technique_points_to_the_same_partial_write(technique, message, tmp_path):
    diagnostic = diagnose(tmp_path, ACCOUNTS + TWO_WRITES, technique)
    assert (diagnostic.kind, diagnostic.message) == (Kind.PARTIAL_WRITE, message)


def test_a_kill_is_marked_between_the_statements(tmp_path):
    diagnostic = diagnose(tmp_path, ACCOUNTS + TWO_WRITES, "kill")
    assert [(entry.role, entry.text) for entry in diagnostic.timeline[:3]] == [
        (Role.CALL, "move()"),
        (Role.ACCESS, "UPDATE t SET a = a - 1"),
        (Role.FAULT, "killed by SIGKILL before UPDATE t SET b = b + 1"),
    ]


def test_a_helper_that_executes_all_statements_is_not_the_location(tmp_path):
    source = """
def _execute(con, sql): return con.execute(sql)
def move(con):
    _execute(con, "SELECT 1")
    _execute(con, "UPDATE t SET a = a - 1")  # here
    _execute(con, "UPDATE t SET b = b + 1")
"""
    assert diagnose(tmp_path, ACCOUNTS + source, "kill").location.function == "move"


@pytest.mark.slow
@needs_strace
@pytest.mark.parametrize(("technique", "part"), [("power_cut", "1"), ("syscalls", "set")])
def test_a_file_that_is_overwritten_in_place_is_a_partial_write(technique, part, tmp_path):
    diagnostic = diagnose(tmp_path, SETTINGS, technique, part)
    assert diagnostic.kind is Kind.PARTIAL_WRITE
    assert (0, "truncate and write data") in rows(diagnostic)
    assert "os.replace()" in diagnostic.help


@pytest.mark.slow
@needs_strace
def test_a_power_loss_is_named_in_the_message_and_points_to_the_pragma(tmp_path):
    source = """
import sqlite3
POWER_CUT = "durable"
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("PRAGMA journal_mode = WAL")
    con.execute("PRAGMA synchronous = NORMAL")  # here
    con.execute("CREATE TABLE IF NOT EXISTS t (n)")
    return con
def add(con): con.execute("INSERT INTO t VALUES (1)")
def count(con): return con.execute("SELECT count(*) FROM t").fetchone()[0]
"""
    diagnostic = diagnose(tmp_path, source, "power_cut", "1", effort=0.2)
    assert diagnostic.kind is Kind.ACKNOWLEDGED_WRITE_LOST
    assert diagnostic.message == "add() returns, but its write is lost if the machine loses power"


@pytest.mark.slow
def test_an_open_transaction_points_to_its_begin(tmp_path):
    source = """
def move(con):
    con.execute("BEGIN IMMEDIATE")  # here
    con.execute("UPDATE t SET a = a + 1")
    con.execute("COMMIT")
"""
    diagnostic = diagnose(tmp_path, ACCOUNTS + source, "interrupt")
    assert diagnostic.kind is Kind.LOCK_NOT_RELEASED
    assert diagnostic.message == "move() leaves its transaction open if it is interrupted by Ctrl-C"


def test_a_handle_that_is_broken_after_a_complete_write_is_no_partial_write(tmp_path):
    source = """
BUSY = set()
def close(con):
    BUSY.discard(con)
    con.close()
def add(con):
    global BUSY
    if con in BUSY:
        raise RuntimeError("busy")
    BUSY |= {con}
    con.execute("UPDATE t SET a = a + 1")  # here
    BUSY -= {con}
"""
    diagnostic = diagnose(tmp_path, ACCOUNTS + source, "interrupt")
    assert diagnostic.kind is Kind.FAILED_RECOVERY
    assert (
        diagnostic.message == "add() is not safe if it is interrupted by Ctrl-C: afterwards, add() raises RuntimeError"
    )


@pytest.mark.slow
def test_a_hang_on_a_lock_file_points_to_the_call_that_left_it(tmp_path):
    source = """
import os
def add(con):
    lock = con.execute("PRAGMA database_list").fetchone()[2] + ".lock"
    while True:
        try:
            os.mkdir(lock)  # here
            break
        except FileExistsError:
            pass
    con.execute("UPDATE t SET a = a + 1")
    os.rmdir(lock)
"""
    diagnostic = diagnose(tmp_path, ACCOUNTS + source, "kill", "add", patience_s=1)
    assert diagnostic.message == "add() does not release its lock if its process is killed"
    assert rows(diagnostic)[-2:] == [(1, "try to create data.lock, which exists (repeatedly)"), (1, "hangs")]


@pytest.mark.slow
def test_a_hang_on_a_lock_in_memory_is_not_shown_in_another_process(tmp_path):
    source = """
import threading
lock = threading.Lock()
def add(con):
    lock.acquire()  # here
    con.execute("UPDATE t SET a = a + 1")
    lock.release()
"""
    diagnostic = diagnose(tmp_path, ACCOUNTS + source, "interrupt", "add", patience_s=1)
    assert diagnostic.actors == ["handle A", "handle B"]


def test_the_statements_of_a_driver_thread_belong_to_the_coroutine_that_awaits_them(tmp_path):
    source = """
import asyncio, sqlite3
from concurrent.futures import ThreadPoolExecutor
from functools import partial
def _run(handle, function, *arguments):
    return asyncio.get_running_loop().run_in_executor(handle["thread"], function, *arguments)
async def open(path):
    handle = {"thread": ThreadPoolExecutor(1)}
    handle["con"] = await _run(handle, partial(sqlite3.connect, path, isolation_level=None))
    await _run(handle, handle["con"].execute, "CREATE TABLE IF NOT EXISTS t AS SELECT 0 AS a, 0 AS b")
    return handle
async def close(handle):
    await _run(handle, handle["con"].close)
    handle["thread"].shutdown()
async def both(handle):
    return await _run(handle, lambda: handle["con"].execute("SELECT a, b FROM t").fetchone())
async def move(handle):
    await _run(handle, handle["con"].executescript, "UPDATE t SET a = a - 1")  # here
    await _run(handle, handle["con"].executescript, "UPDATE t SET b = b + 1")
"""
    diagnostic = diagnose(tmp_path, source, "cancel")
    assert diagnostic.message == "move() leaves a partial write if its task is cancelled"
    assert (0, "UPDATE t SET a = a - 1") in rows(diagnostic)
    assert (0, "task cancelled") in rows(diagnostic)


def test_a_race_between_threads_shows_the_thread_switch(tmp_path):
    source = """
import os
THREADS = True
def open(path): return path
def count(path): return len(os.listdir(os.path.dirname(path)))
def add(path):
    number = count(path); os.mkdir(f"{path}{number}")  # here
"""
    diagnostic = diagnose(tmp_path, source, "threads")
    assert diagnostic.actors == ["thread A", "thread B"]
    assert (0, "suspended") in rows(diagnostic)


def test_two_reads_through_one_helper_are_blamed_on_its_caller(tmp_path):
    source = """
def _get(con, column): return con.execute(f"SELECT {column} FROM t").fetchone()[0]
def move(con): con.execute("UPDATE t SET a = a - 1, b = b + 1")
def both(con):
    a = _get(con, "a")
    return a, _get(con, "b")  # here
"""
    assert diagnose(tmp_path, ACCOUNTS + source, "interleave", "both").kind is Kind.INCONSISTENT_READ


def test_two_writers_that_mix_their_content_are_blamed_instead_of_the_reader(tmp_path):
    source = """
import builtins, json, pathlib
def open(path): return pathlib.Path(path)
def get(file): return json.loads(file.exists() and file.read_text() or "0")
def _set(file, value):
    with builtins.open(file, "w") as stream:  # here
        builtins.open(f"{file}.log", "a").close()
        json.dump(value, stream)
def set_short(file): _set(file, [])
def set_long(file): _set(file, [1, 2])
"""
    diagnostic = diagnose(tmp_path, source, "interleave")
    assert diagnostic.kind is Kind.PARTIAL_WRITE
    assert diagnostic.message == "concurrent calls of set_short() and set_long() each write a part of the same file"


@pytest.mark.slow
def test_a_lock_that_an_early_return_keeps_needs_no_fault_and_no_race(tmp_path):
    source = """
import builtins, fcntl, os
def open(path): return path, builtins.open(path + ".lock", "a")
def close(handle): handle[1].close()
def register(handle):
    path, mutex = handle
    fcntl.flock(mutex, fcntl.LOCK_EX)  # here
    with builtins.open(path, "a") as file:
        if file.tell():
            return False
        file.write("taken")
    fcntl.flock(mutex, fcntl.LOCK_UN)
    return True
"""
    diagnostic = diagnose(tmp_path, source, "interleave", "register", patience_s=1)
    assert diagnostic.message == "register() does not release its lock when it returns False"
    assert diagnostic.trigger is Trigger.NONE


def test_a_lock_that_closing_the_file_releases_is_not_blamed(tmp_path):
    source = """
import builtins, fcntl, json, pathlib
def open(path):
    if not pathlib.Path(path).exists():
        pathlib.Path(path).write_text("0")
    return path
def add(path):
    with builtins.open(path, "r+") as file:  # here
        fcntl.flock(file, fcntl.LOCK_EX)
        count = json.load(file)
        file.truncate(0)
        file.seek(0)
        json.dump(count + 1, file)
    return count
"""
    assert diagnose(tmp_path, source, "interrupt").kind is Kind.PARTIAL_WRITE


@pytest.mark.slow
def test_a_pipeline_of_psycopg_is_no_transaction(tmp_path):
    source = """
import psycopg
def open(url):
    con = psycopg.connect(url, autocommit=True)
    con.execute("CREATE TABLE IF NOT EXISTS t (n int)")
    return con
def count(con): return con.execute("SELECT count(*) FROM t").fetchone()[0]
def add(con):
    con.cursor().executemany("INSERT INTO t VALUES (%s)", [(1,)])  # here
    con.execute("INSERT INTO t VALUES (2)")
"""
    diagnostic = diagnose(tmp_path, source, "interleave", "add")
    accesses = [entry.text for entry in diagnostic.timeline if entry.role is Role.ACCESS and entry.actor == 0]
    assert accesses == ["INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)", "COMMIT -- automatic"]
    assert diagnostic.kind is Kind.PARTIAL_WRITE


def test_a_write_that_is_rolled_back_is_no_check_then_act(tmp_path):
    source = """
def bump(con): con.execute("UPDATE t SET a = a + 1")
def preview(con):
    before, _ = both(con)
    con.execute("BEGIN IMMEDIATE")
    (after,) = con.execute("UPDATE t SET a = a + 1 RETURNING a").fetchone()
    con.execute("ROLLBACK")
    return after - before
"""
    result = run_check(write_check_file(tmp_path, ACCOUNTS + source), Check("interleave", "preview", seed=1))
    assert result.finding.diagnostic.kind is Kind.RACE_CONDITION


def test_the_help_does_not_speak_of_a_model_that_the_file_lacks(tmp_path):
    source = """
import os
def open(path): return {"path": path, "is_there": os.path.exists(path)}
def add(file):
    if not file["is_there"]:
        os.close(os.open(file["path"], os.O_CREAT))
        file["is_there"] = True
def remove(file):
    if file["is_there"]:
        os.unlink(file["path"])  # here
        file["is_there"] = False
"""
    diagnostic = diagnose(tmp_path, source, "interleave", "remove")
    assert diagnostic.kind is Kind.WRONG_RESULT
    assert diagnostic.help == "fix the code or, if it behaves as intended, write a MODEL that allows this"

"""Handles stay open from one trial to the next: that makes no false alarm, and hides no fault of a new handle."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from fencepost.runner import Check, Result, Runner
from fencepost.storage.files import Files, fault, fingerprint

COUNTER = """
import os, signal, threading
from fencepost import Call, Model

class Counter(Model):
    empty, probes = 0, [Call("add")]
    def actions(self, state):
        return [Call("add")] * (state < 6)
    def add(self, state):
        return state + 1, state + 1

MODEL, NOTES = Counter(), os.open(__file__ + ".opened", os.O_WRONLY | os.O_CREAT | os.O_APPEND)

def open(path):
    os.write(NOTES, b".")
    return dict(con=_connect(path), calls=0)

def close(q):
    q["con"].close()

def add(q):
    q["calls"] += 1
    {}
    return _add(q["con"])
"""
SQL = """
def _connect(path):
    con = {}
    con.execute("CREATE TABLE IF NOT EXISTS a AS SELECT 0 AS v")
    return con
def _add(con): return con.execute("UPDATE a SET v = v + 1 RETURNING v").fetchall()[0][0]
"""
STORAGES = {
    "sqlite": "import sqlite3" + SQL.format("sqlite3.connect(path, isolation_level=None)"),
    "postgres": "import psycopg" + SQL.format("psycopg.connect(path, autocommit=True)"),
    "redis": "import redis\n_connect = redis.from_url\ndef _add(con): return con.incr('v')",
}


def judged(folder: Path, line: str, storage: str = "sqlite", technique: str = "interleave") -> Result:
    (folder / "mine.py").write_text(COUNTER.format(line) + STORAGES[storage])
    with Runner(folder / "mine.py") as runner:
        return runner.run(Check(technique, "add", seed=1, patience_s=2))


@pytest.mark.parametrize("storage", STORAGES)
def test_most_trials_open_nothing(storage: str, tmp_path: Path) -> None:
    assert judged(tmp_path, "", storage).verdict == "right"
    assert (tmp_path / "mine.py.opened").stat().st_size < 32  # so many trials there are, and each needs three handles


@pytest.mark.parametrize("tired", ["return -1", "raise OSError", "threading.Event().wait()"])
def test_what_a_handle_remembers_of_other_trials_is_no_fault(tired: str, tmp_path: Path) -> None:
    result = judged(tmp_path, f'if q["calls"] > 9: {tired}')
    assert (result.verdict, result.headline, result.did) == ("right", "", judged(tmp_path, "").did)


def test_a_fault_of_the_first_call_is_found(tmp_path: Path) -> None:
    writes_back = 'q["con"].execute("UPDATE a SET v = ?", *q["con"].execute("SELECT v FROM a"))'
    assert judged(tmp_path, f'if q["calls"] == 1: {writes_back}').verdict == "wrong"


def test_a_rival_that_never_returns_is_found(tmp_path: Path) -> None:
    result = judged(tmp_path, "if threading.current_thread() != threading.main_thread(): threading.Event().wait()")
    assert (result.verdict, result.headline) == ("wrong", "the call on the second handle does not return within 2 s")


@pytest.mark.parametrize("statement", ["BEGIN IMMEDIATE", "PRAGMA journal_mode = WAL"])
def test_a_file_that_is_locked_is_not_changed_under_its_handle(statement: str, tmp_path: Path) -> None:
    with closing(sqlite3.connect(tmp_path / "queue.db", isolation_level=None)) as con:
        con.execute("CREATE TABLE a (v)")
        empty = Files().save(tmp_path)
        con.execute("INSERT INTO a VALUES (1)")
        Files().load(tmp_path, empty, in_use=True)
        con.execute(statement)
        assert con.execute("SELECT * FROM a").fetchall() == []
        with pytest.raises(OSError, match=r"unavailable|only files of SQLite"):
            Files().load(tmp_path, empty, in_use=True)


def test_what_a_traced_process_remembers_of_other_trials_is_no_fault(tmp_path: Path) -> None:
    remembers = """pids = vars(add).setdefault("pids", []); pids.append(os.getpid())
    if os.getpid() != os.getpgrp() and pids.count(os.getpid()) > 4: os.write(NOTES, b"!"); return -1"""
    result = judged(tmp_path, remembers, technique="syscalls")
    assert (result.verdict, result.did["system calls cut"]) == ("right", 40)
    assert "!" in (tmp_path / "mine.py.opened").read_text()


def test_a_call_in_a_crowd_that_hangs_is_found_though_others_return(tmp_path: Path) -> None:
    only_the_last = """if os.getpid() != os.getpgrp():
        os.write(NOTES, b"!" * 1000)
        threading.Event().wait(None if os.fstat(NOTES).st_size >= 3000 else 0.3)"""
    assert judged(tmp_path, only_the_last, technique="crowd").headline == "add() does not return within 2 s"


def test_a_file_is_known_again_only_if_it_is_the_same_and_free(tmp_path: Path) -> None:
    with closing(sqlite3.connect(path := str(tmp_path / "queue.db"), isolation_level=None)) as con:
        con.execute("CREATE TABLE a AS SELECT 5 AS v")

        def after(statement: str) -> int | None:
            con.execute(statement)
            return fingerprint(path)

        five = fingerprint(path)
        assert after("UPDATE a SET v = 6") != five == after("UPDATE a SET v = 5")
        assert fingerprint(path) != after("PRAGMA user_version = 1")
        assert after("BEGIN IMMEDIATE") is None
        assert after("ROLLBACK") is not None
        (tmp_path / "more").touch()
        assert fingerprint(path) is None
        journal = (tmp_path / "more").rename(f"{path}-journal")
        assert fingerprint(path) is not None
        journal.write_bytes(b"\xd9")  # so begins a journal that SQLite would roll back
        assert fingerprint(path) is None


def test_a_broken_file_is_told_each_time(tmp_path: Path) -> None:
    with closing(sqlite3.connect(path := str(tmp_path / "queue.db"))) as con:
        con.execute("CREATE TABLE a (v)")
        assert fault(path) == ""
        con.execute("CREATE TABLE b (v)")
        con.executescript("PRAGMA writable_schema = ON; DELETE FROM sqlite_master WHERE name = 'b'")
    assert ["never used" in fault(path) for _ in range(2)] == [True, True]


def test_a_crowd_goes_on_where_the_model_cannot_say_what_is_right() -> None:
    with Runner(Path(__file__).parents[2] / "worker.py") as runner:
        result = runner.run(Check("crowd", "1", seed=1))
    assert result.verdict == "right"
    assert result.did["calls at the same time"] > 190  # of 234; a history also ends if too many states are possible


def test_a_call_that_our_time_limit_has_cut_is_no_fault(tmp_path: Path) -> None:
    swallows = """try: [signal.raise_signal(signal.SIGALRM) for _ in range(9) if os.getpid() == os.getpgrp()]
    except BaseException: return -1"""
    result = judged(tmp_path, swallows, technique="power_cut")
    assert (result.verdict, result.did["disks after a power cut"]) == ("right", 1)

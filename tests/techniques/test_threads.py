"""A handle that several threads use, and that a copy of the process has, too, made in the middle of a call."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from fencepost.reproducer.render import alone

from fencepost.errors import ConfigError
from fencepost.runner import Check, Result, Runner

COUNTER = """
import sqlite3
import threading
from contextlib import nullcontext

THREADS = True

class Counter:
    def __init__(self, path):
        self.lock = {lock}()
        self.con = sqlite3.connect(path, isolation_level=None, check_same_thread={alone})
        self.con.execute("CREATE TABLE IF NOT EXISTS counter (id INTEGER PRIMARY KEY, value)")
        self.con.execute("INSERT OR IGNORE INTO counter VALUES (1, 0)")

    def add(self, number):
        with self.lock:
            value = self.con.execute("SELECT value FROM counter").fetchone()[0]
            self.con.execute("UPDATE counter SET value = ?", (value + number,))
            return value + number

def open(path):
    return Counter(path)

def add(counter, number: int):
    return counter.add(number)

def close(counter):
    counter.con.close()
"""
PLAIN, LOCKED = (COUNTER.format(lock=lock, alone=False) for lock in ("nullcontext", "threading.Lock"))
NOTES = """
from pathlib import Path

THREADS = FORKS = True

def open(path):
    file = Path(path)
    file.touch()
    return file

def add(file, line=("a", "b")):
    with file.open("a") as notes:
        notes.write(line)

def count(file):
    return len(file.read_text())
"""
PARTS = ["short", "add", "full speed"]


def judged(folder: Path, text: str, technique: str, part: str) -> Result:
    (folder / "system.py").write_text(text)
    with Runner(folder / "system.py") as runner:
        return runner.run(Check(technique, part, seed=1))


def printed(result: Result, folder: Path) -> str:
    """What the program prints that shows the failure."""
    command = [sys.executable, "-c", "\n".join(alone(result.program))]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=60, check=False).stdout  # noqa: S603


@pytest.mark.parametrize("part", PARTS)
def test_two_threads_that_read_and_then_write_are_found(part: str, tmp_path: Path) -> None:
    result = judged(tmp_path, PLAIN, "threads", part)
    assert result.verdict == "wrong"
    if part != "full speed":  # there, chance decides
        assert "3" not in printed(result, tmp_path)  # what both together make of it


@pytest.mark.parametrize("part", PARTS)
def test_a_handle_with_a_lock_is_right(part: str, tmp_path: Path) -> None:
    result = judged(tmp_path, LOCKED, "threads", part)
    assert (result.verdict, result.headline) == ("right", "")
    assert result.did["calls in another thread"]


def test_a_handle_may_refuse_a_second_thread(tmp_path: Path) -> None:
    result = judged(tmp_path, COUNTER.format(lock="nullcontext", alone=True), "threads", "add")
    assert (result.verdict, result.headline) == ("right", "its handle refuses a second thread")


def test_only_who_asks_for_it_is_judged_so(tmp_path: Path) -> None:
    (file := tmp_path / "system.py").write_text(PLAIN.replace("THREADS = True", ""))
    with Runner(file) as runner:
        assert not {"threads", "forks"} & {check.technique for check in runner.checks}


def test_it_is_not_for_coroutines(tmp_path: Path) -> None:
    (file := tmp_path / "system.py").write_text(PLAIN.replace("def open", "async def open"))
    with pytest.raises(ConfigError, match="THREADS is for files without coroutines"):
        Runner(file)


def test_a_copy_never_gets_a_lock_that_another_thread_has(tmp_path: Path) -> None:
    result = judged(tmp_path, LOCKED + "FORKS = True\n", "forks", "in the middle")
    assert "the copy waits for ever" in result.headline
    assert any(line.startswith("copied_within(call, ") for line in result.program)


def test_a_copy_without_locks_may_be_made_in_the_middle(tmp_path: Path) -> None:
    """Each call opens the file by itself, and makes its change at once."""
    result = judged(tmp_path, NOTES, "forks", "in the middle")
    assert (result.verdict, result.headline) == ("right", "")
    assert result.did["copies of the process"]

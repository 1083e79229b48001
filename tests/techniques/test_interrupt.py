"""A signal comes wherever Python calls its handler in the code of the system, and nowhere else."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from fencepost.reproducer.render import alone

from fencepost.runner import Check, Runner

INBOX = (Path(__file__).parents[2] / "examples" / "inbox.py").read_text()
LOCKED = """
import threading

class Con(sqlite3.Connection):
    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.lock = threading.Lock()

def open(path):
    con = sqlite3.connect(path, isolation_level=None, factory=Con)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def take(con, name, quantity):
    if not con.lock.acquire(timeout=0.1):
        raise RuntimeError("the lock is kept")
    try:
        new = "INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1"
        row = con.execute(new, (name, quantity)).fetchone()
        if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
            raise ValueError
        return row is not None
    finally:
        con.lock.release()
"""
LOGGING = """
import io, logging
logging.basicConfig(stream=io.StringIO(), level=logging.INFO)
_take = take

def take(con, name, quantity):
    logging.info("%s", name)
    return _take(con, name, quantity)
"""
ENDS = """
import signal, sys
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
"""


def found(tmp_path: Path, more: str) -> list[str]:
    """The program that shows what is wrong."""
    (tmp_path / "system.py").write_text(INBOX + more)
    with Runner(tmp_path / "system.py") as runner:
        result = runner.run(Check("interrupt", "take"))
    assert (result.verdict == "wrong") == bool(result.program), result
    return list(result.program)


def test_a_lock_that_is_taken_before_the_try_is_kept(tmp_path: Path) -> None:
    program = found(tmp_path, LOCKED)
    assert "interrupted(call, 1, 'acquire')" in program
    command = [sys.executable, "-c", "\n".join(alone(program))]
    ran = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)  # noqa: S603
    assert "the lock is kept" in ran.stderr


@pytest.mark.parametrize("more", [LOGGING, ENDS])
def test_a_right_system_is_right(more: str, tmp_path: Path) -> None:
    """Logging takes its lock before a ``try``, but is none of the system's code; a handler may end the program."""
    assert not found(tmp_path, more)

"""What ``import fencepost`` gives, and ``fencepost.checks`` in somebody's own suite: each check is a test."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

INBOX = Path(__file__).parents[2] / "examples" / "inbox.py"
AS_BEFORE = """
import sqlite3, sys, time
con = sqlite3.connect(":memory:")
before = sqlite3.connect, sqlite3.Connection, time.sleep, time.time
import fencepost
assert fencepost.checks({file!r}, effort=0.1).pytestmark
assert isinstance(con, sqlite3.Connection)
assert before == (sqlite3.connect, sqlite3.Connection, time.sleep, time.time)
assert not {{"psycopg", "time_machine"}} & sys.modules.keys()
"""


def test_one_line_makes_the_tests(tmp_path: Path) -> None:
    (tmp_path / "inbox.py").write_text(INBOX.read_text().replace("return row is not None", "return True"))
    (tmp_path / "test_mine.py").write_text('import fencepost\ntest_inbox = fencepost.checks("inbox.py", seed=1)\n')
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-k", "replay or blocked", str(tmp_path)]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)  # noqa: S603
    assert done.returncode == 1
    assert "FAILED test_mine.py::test_inbox[replay-2-of-12]" in done.stdout
    assert "# True, must be False" in done.stdout


def test_the_process_of_the_caller_stays_as_it_is(tmp_path: Path) -> None:
    (tmp_path / "caller.py").write_text(AS_BEFORE.format(file=str(INBOX)))
    done = subprocess.run([sys.executable, tmp_path / "caller.py"], capture_output=True, text=True, check=False)  # noqa: S603
    assert (done.returncode, done.stderr) == (0, "")


def test_a_misspelt_name_is_an_error() -> None:
    with pytest.raises(ImportError):
        from fencepost import LeaseQeue  # type: ignore[attr-defined]  # noqa: F401, PLC0415 - mypy finds it, too

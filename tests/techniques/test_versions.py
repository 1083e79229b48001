"""Two versions of a library work on one storage, each in a Python of its own."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest
from fencepost.reproducer.render import alone

from fencepost.errors import ConfigError
from fencepost.runner import Check, Result, Runner

LIBRARY = """
import sqlite3
def opened(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, text)")
    {change}
    return con
def put(con, text):
    con.execute("INSERT INTO jobs ({columns}) VALUES ({values})", (text,))
def take(con):
    found = con.execute("SELECT min(id) FROM jobs{where}").fetchone()
    row = con.execute("DELETE FROM jobs WHERE id = ? RETURNING text", found).fetchone()
    return row and row[0]
"""
ADDS = """
    if "state" not in str(con.execute("SELECT sql FROM sqlite_master").fetchall()):
        con.execute("ALTER TABLE jobs ADD COLUMN state DEFAULT {default}")
"""
OLD = {"change": "", "columns": "text", "values": "?", "where": ""}
NEW = {"columns": "text, state", "values": "?, 'ready'", "where": " WHERE state = 'ready'"}
RIGHT, WRONG = ({**NEW, "change": ADDS.format(default=default)} for default in ("'ready'", "NULL"))
MINE = """
from own_library import opened, put, take as _take
VERSIONS = ["old", "new"]
def open(path): return opened(path)
def add(q, job: str): put(q, job)
def take(q): return _take(q)
"""


def judged(folder: Path, monkeypatch: pytest.MonkeyPatch, new: dict[str, str]) -> Result:
    for name, version in (("old", OLD), ("new", new)):
        (folder / name).mkdir()
        (folder / name / "own_library.py").write_text(LIBRARY.format(**version))
    (folder / "mine.py").write_text(MINE)
    monkeypatch.setenv("PYTHONPATH", str(folder / "new"))  # this one is installed
    with Runner(folder / "mine.py") as runner:
        return runner.run(Check("versions", "1", seed=1, effort=0.3))


def test_jobs_that_the_new_version_does_not_see_are_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    result = judged(tmp_path, monkeypatch, WRONG)
    assert result.headline.endswith("# None, must be 'b'")
    assert len(result.lanes) == 2  # Hypothesis has drawn another put and take, which can only be left out together
    monkeypatch.delenv("PYTHONPATH")
    command = [sys.executable, "-c", "\n".join(alone(result.program))]
    ran = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)  # noqa: S603
    assert ran.stdout.splitlines()[-1] == "None"


def test_versions_that_understand_each_other_are_right(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    result = judged(tmp_path, monkeypatch, RIGHT)
    assert (result.verdict, result.headline) == ("right", "")
    assert result.did["programs"]


def test_a_version_that_is_wrong_alone_is_not_tried(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    result = judged(tmp_path, monkeypatch, RIGHT | {"where": " WHERE state = 'READY'"})
    assert result.headline.startswith("version 'old' is wrong alone")
    assert not result.did


def test_a_folder_that_is_missing_is_told(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(MINE.replace("from own_library import opened, put, take as _take", ""))
    with pytest.raises(ConfigError, match="VERSIONS: there is no folder old"):
        Runner(tmp_path / "mine.py")

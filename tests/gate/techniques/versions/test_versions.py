"""``versions`` lets two versions of a library share one storage, each in a Python of its own."""

import os

import pytest

from fencepost.base.errors import ConfigError
from fencepost.findings.diagnostics import Role
from fencepost.gate.building_blocks.random_programs import PROGRAMS
from fencepost.gate.runner import Check, Runner, Status
from tests.check_files import write_check_file
from tests.gate.techniques.support import assert_passed, check_source, difference, run_reproducer

OLD_LIBRARY = """
import sqlite3

def connect(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, text)")
    return con

def put(con, text):
    con.execute("INSERT INTO jobs (text) VALUES (?)", (text,))

def take(con):
    found = con.execute("SELECT min(id) FROM jobs").fetchone()
    row = con.execute("DELETE FROM jobs WHERE id = ? RETURNING text", found).fetchone()
    return row and row[0]
"""

NEW_LIBRARY = """
import sqlite3

def connect(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS jobs (id INTEGER PRIMARY KEY, text)")
    if "state" not in str(con.execute("SELECT sql FROM sqlite_master").fetchall()):
        con.execute("ALTER TABLE jobs ADD COLUMN state DEFAULT {default_state}")
    return con

def put(con, text):
    con.execute("INSERT INTO jobs (text, state) VALUES (?, 'ready')", (text,))

def take(con):
    found = con.execute("SELECT min(id) FROM jobs WHERE state = {taken_state}").fetchone()
    row = con.execute("DELETE FROM jobs WHERE id = ? RETURNING text", found).fetchone()
    return row and row[0]
"""

IMPORTS = "from own_library import connect, put, take as _take\n"
CHECK_FILE = """
VERSIONS = ["old", "new"]

def open(path):
    return connect(path)

def add(q, job: str):
    put(q, job)

def take(q):
    return _take(q)
"""


def check_versions(directory, *, default_state="'ready'", taken_state="'ready'"):
    """Check the old library against a new one, which is also the one that is installed."""
    new_library = NEW_LIBRARY.format(default_state=default_state, taken_state=taken_state)
    for version, library in (("old", OLD_LIBRARY), ("new", new_library)):
        (directory / version).mkdir()
        (directory / version / "own_library.py").write_text(library)
    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setenv("PYTHONPATH", str(directory / "new"), prepend=os.pathsep)
        return check_source(directory, IMPORTS + CHECK_FILE, Check("versions", "1", seed=1, effort=0.3))


@pytest.mark.slow
def test_jobs_of_the_old_version_that_the_new_one_does_not_see_are_found(tmp_path):
    result = check_versions(tmp_path, default_state="NULL")
    assert difference(result) == "take() returned None; expected 'b'"
    assert [entry.role for entry in result.finding.diagnostic.timeline].count(
        Role.CALL
    ) == 2  # Hypothesis has drawn another put and take, which only go together

    process = run_reproducer(tmp_path, result)
    assert process.returncode == 0
    assert process.stdout.splitlines()[-1].split() == ["actual:", "None"]


@pytest.mark.slow
def test_compatible_versions_pass(tmp_path):
    result = check_versions(tmp_path)
    assert_passed(result)
    assert result.stats[PROGRAMS] > 0


@pytest.mark.slow
def test_the_pair_is_undecided_if_a_version_fails_alone(tmp_path):
    result = check_versions(tmp_path, taken_state="'READY'")  # the baseline is now one in which ``take`` finds nothing
    assert result.status is Status.ERROR
    assert result.message.startswith("version 'old' fails by itself")
    assert not result.stats


@pytest.mark.slow
def test_a_missing_directory_is_reported(tmp_path):
    with pytest.raises(ConfigError, match="the directory 'old' in VERSIONS does not exist"):
        Runner(write_check_file(tmp_path, CHECK_FILE))

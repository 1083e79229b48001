"""A race that probably does no harm is a warning, and the search goes on for one that does."""

import pytest

from fencepost.gate.diagnosis.leniency import READS_AFTER_COMMIT, STEPS_ASIDE
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from tests.check_files import write_check_file
from tests.cli.helpers import fencepost
from tests.gate.lock_techniques.systems import LEASE_WITH_A_GUARD
from tests.gate.techniques.support import assert_passed, check_source, replace_once

pytestmark = pytest.mark.slow

TABLES = """
import sqlite3
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS scans (id INTEGER PRIMARY KEY, state, token)")
    con.execute("CREATE TABLE IF NOT EXISTS guard (id PRIMARY KEY)")
    return con
"""
SWEEPER = (
    TABLES
    + """
def submit(con): con.execute("INSERT OR IGNORE INTO scans VALUES (1, 'new', 0)")
def sweep(con):
    if not con.execute("INSERT OR IGNORE INTO guard VALUES (1)").rowcount:
        return False
    swept = con.execute("DELETE FROM scans RETURNING id").fetchall()
    con.execute("DELETE FROM guard")
    return swept
"""
)
SWEEPER_THAT_DROPS_ITS_JOB = replace_once(
    replace_once(SWEEPER, '    swept = con.execute("DELETE FROM scans RETURNING id").fetchall()\n', ""),
    "def sweep(con):\n",
    'def sweep(con):\n    swept = con.execute("DELETE FROM scans RETURNING id").fetchall()\n',
)
SWEEPER_WHOSE_FALSE_ALSO_MEANS_EMPTY = replace_once(SWEEPER, "return swept", "return bool(swept)")
AUDIT = (
    TABLES
    + """
def submit(con):
    con.execute("INSERT OR IGNORE INTO scans VALUES (1, 'new', 0)")
    con.execute("INSERT OR IGNORE INTO guard VALUES (1)")
def audit(con):
    return con.execute("SELECT (SELECT count(*) FROM scans) = (SELECT count(*) FROM guard)").fetchone() == (1,)
"""
)
SUBMIT = (
    TABLES
    + """
def submit(con):
    number = con.execute("INSERT INTO scans VALUES (NULL, 'new', 0)").lastrowid
    return con.execute("SELECT id, state FROM scans WHERE id = ?", (number,)).fetchone()
def start(con): return con.execute("UPDATE scans SET state = 'scanning' WHERE state = 'new'").rowcount
"""
)
SUBMIT_THAT_READS_THE_LAST_ROW = replace_once(SUBMIT, 'WHERE id = ?", (number,))', 'ORDER BY id DESC LIMIT 1")')
TOKEN_IN_A_ROW = (
    TABLES
    + """
def submit(con):
    con.execute("INSERT INTO scans VALUES (1, 'new', 1) ON CONFLICT DO UPDATE SET token = token + 1")
    return con.execute("SELECT id, token FROM scans").fetchone()
"""
)
ROW_FROM_BEFORE_THE_WRITE = (
    TABLES
    + """
def edit(con, state=("a", "b")): return con.execute("UPDATE scans SET state = ? WHERE NOT token", (state,)).rowcount
def submit(con): con.execute("INSERT OR IGNORE INTO scans VALUES (1, 'new', 0)")
def freeze(con):
    row = con.execute("SELECT 'frozen', (SELECT state FROM scans)").fetchone()
    con.execute("UPDATE scans SET token = 1")
    con.execute("SELECT count(*) FROM scans").fetchone()
    return row
"""
)


def race(tmp_path, source, operation):
    return check_source(tmp_path, source, Check("interleave", operation, seed=1, effort=0.2))


@pytest.mark.parametrize(
    ("source", "operation", "clause"),
    [
        (SWEEPER, "sweep", STEPS_ASIDE),
        (LEASE_WITH_A_GUARD, "tidy", STEPS_ASIDE),
        (SUBMIT, "submit", READS_AFTER_COMMIT),
    ],
    ids=["sweeper", "sweeper beside a lock", "fresh row"],
)
def test_a_harmless_race_is_a_warning(tmp_path, source, operation, clause):
    result = race(tmp_path, source, operation)
    assert result.status is Status.WARNING, result.message
    assert [citation.sentence for citation in result.finding.clauses] == [clause.sentence]
    assert result.finding.reproduction is Reproduction.CONFIRMED
    assert result.is_complete


@pytest.mark.parametrize(
    ("source", "operation"),
    [
        pytest.param(SWEEPER_THAT_DROPS_ITS_JOB, "sweep", id="a job is dropped"),
        pytest.param(SWEEPER_WHOSE_FALSE_ALSO_MEANS_EMPTY, "sweep", id="False has another meaning"),
        pytest.param(AUDIT, "audit", id="a reader returns False"),
        pytest.param(SUBMIT_THAT_READS_THE_LAST_ROW, "submit", id="the row of another call"),
        pytest.param(TOKEN_IN_A_ROW, "submit", id="two calls get one token"),
        pytest.param(ROW_FROM_BEFORE_THE_WRITE, "freeze", id="a stale row"),
    ],
)
def test_a_similar_race_that_does_harm_is_an_error(tmp_path, source, operation):
    result = race(tmp_path, source, operation)
    assert result.status is Status.FAILED, result.message
    assert result.finding.reproduction is Reproduction.CONFIRMED


def test_the_declaration_removes_the_warning(tmp_path):
    declared = replace_once(SWEEPER, "def sweep", "import fencepost\n@fencepost.busy(False)\ndef sweep")
    assert_passed(race(tmp_path, declared, "sweep"))


def test_an_entry_that_accepts_the_race_as_an_error_still_applies(tmp_path):
    selection = f"{write_check_file(tmp_path, SWEEPER_WHOSE_FALSE_ALSO_MEANS_EMPTY)}::interleave[sweep]"
    options = ("--effort=0.1", "--seed=1", "--strict")
    assert fencepost(tmp_path, "gate", selection, "--accept", *options).returncode == 0

    write_check_file(tmp_path, SWEEPER)
    process = fencepost(tmp_path, "gate", selection, *options)
    assert process.returncode == 0, process.stdout
    assert "1 known failure" in process.stdout

"""``blocked[timeouts]`` finds the lock errors of SQLite that come at once, whatever the timeout is."""

import pytest

from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from tests.gate.techniques.support import assert_passed, check_source, replace_once

pytestmark = pytest.mark.integration

TIMEOUTS = Check("blocked", "timeouts", seed=1)
COUNTER = """
import sqlite3
import fencepost

def open(path):
    con = sqlite3.connect(path, timeout=60, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS n")
    return con

def add(con):
    with con:
        con.execute("BEGIN IMMEDIATE")
        ((n,),) = con.execute("SELECT n FROM counter").fetchall()
        con.execute("UPDATE counter SET n = ?", ((n + 1) % 3,))
    return n
"""
UPGRADING_COUNTER = replace_once(COUNTER, "BEGIN IMMEDIATE", "BEGIN")
SWALLOWING_OPERATION = """
def get(con):
    try:
        with con:
            con.execute("BEGIN IMMEDIATE")
            return con.execute("SELECT n FROM counter").fetchone()[0]
    except sqlite3.OperationalError:
        return -1
"""


def test_a_transaction_that_begins_with_the_write_lock_waits(tmp_path):
    assert_passed(check_source(tmp_path, COUNTER, TIMEOUTS))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "statement"),
    [
        pytest.param(UPGRADING_COUNTER, "UPDATE counter", id="upgrade"),
        pytest.param(
            replace_once(COUNTER, "    return con\n", "    con.execute('PRAGMA journal_mode = WAL')\n    return con\n"),
            "journal_mode",
            id="switch to WAL",
        ),
    ],
)
def test_an_error_that_ignores_the_timeout_is_reported_at_its_line(tmp_path, source, statement):
    result = check_source(tmp_path, source, TIMEOUTS)
    assert result.status is Status.FAILED
    assert statement in source.splitlines()[result.finding.diagnostic.location.line - 1]
    assert result.finding.reproduction is Reproduction.CONFIRMED


def test_a_call_that_swallows_a_lock_error_is_said_to_hide_it(tmp_path):
    source = replace_once(COUNTER, "timeout=60", "timeout=0.1") + SWALLOWING_OPERATION
    diagnostic = check_source(tmp_path, source, Check("blocked", "get", seed=1)).finding.diagnostic
    assert "get() hides a lock error" in diagnostic.message
    assert diagnostic.location.function == "get"
    assert "with con:" in source.splitlines()[diagnostic.location.line - 1]  # its COMMIT meets a read lock


def test_a_switch_to_wal_on_an_empty_file_is_a_warning(tmp_path):
    create = '    con.execute("CREATE TABLE'
    source = replace_once(COUNTER, create, f"    con.execute('PRAGMA journal_mode = WAL')\n{create}")
    assert check_source(tmp_path, source, TIMEOUTS).status is Status.WARNING


def test_callers_may_be_declared_to_expect_the_error(tmp_path):
    source = replace_once(UPGRADING_COUNTER, "def add", "@fencepost.busy(sqlite3.OperationalError)\ndef add")
    assert check_source(tmp_path, source, TIMEOUTS).status is not Status.FAILED


def test_a_long_open_does_not_hide_the_statements_of_the_call(tmp_path):
    long_open = "    for _ in range(70): con.execute('SELECT 1')\n    return con\n"
    result = check_source(tmp_path, replace_once(UPGRADING_COUNTER, "    return con\n", long_open), TIMEOUTS)
    assert result.status is Status.FAILED


def test_code_without_a_timeout_may_wait_in_a_loop_of_its_own(tmp_path):
    retrying = """
def add(con):
    while True:
        try:
            return _add(con)
        except sqlite3.OperationalError:
            pass
"""
    source = replace_once(COUNTER, "timeout=60", "timeout=0").replace("def add", "def _add") + retrying
    assert_passed(check_source(tmp_path, source, TIMEOUTS))


def test_a_retry_may_take_its_deadline_from_the_timeout(tmp_path):
    switch = """
    deadline = time.monotonic() + con.execute("PRAGMA busy_timeout").fetchone()[0] / 1000
    while True:
        try:
            con.execute("PRAGMA journal_mode = WAL")
            return con
        except sqlite3.OperationalError:
            if time.monotonic() >= deadline:
                raise
"""
    assert_passed(check_source(tmp_path, "import time" + replace_once(COUNTER, "    return con\n", switch), TIMEOUTS))


@pytest.mark.slow
def test_the_reproducer_of_a_coroutine_shows_the_bug(tmp_path):
    result = check_source(tmp_path, UPGRADING_COUNTER.replace("def ", "async def "), TIMEOUTS)
    assert result.finding.reproduction is Reproduction.CONFIRMED, result.finding.reproduction_detail

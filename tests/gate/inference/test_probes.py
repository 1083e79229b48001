"""Without a model, every operation that reads checks the outcome of a trial, whatever it takes as its arguments."""

import pytest

from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Status
from tests.check_files import run_check, run_checks, write_check_file

pytestmark = pytest.mark.integration

INVOICES = """
import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS invoices (id INTEGER PRIMARY KEY, state, receipt)")
    return con

def create(con):
    return con.execute("INSERT INTO invoices (state) VALUES ('open')").lastrowid

def pay(con, create):
    con.execute("UPDATE invoices SET state = 'paid', receipt = 'yes' WHERE id = ? AND state = 'open'", (create,))

def refund(con, create):
    {begin}
    if con.execute("UPDATE invoices SET state = 'refunded' WHERE id = ? AND state = 'paid'", (create,)).rowcount:
        con.execute("UPDATE invoices SET receipt = NULL WHERE id = ?", (create,))
    con.commit()

def get(con, create):
    return con.execute("SELECT state, receipt FROM invoices WHERE id = ?", (create,)).fetchone()
"""
ATOMIC = 'con.execute("BEGIN IMMEDIATE")'
UPLOADS = """
import sqlite3, time, uuid

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS uploads (id PRIMARY KEY, text)")
    return con

def upload(con, text: str):
    key = {key}
    con.execute("REPLACE INTO uploads VALUES (?, ?)", (key, text))
    return key

def download(con, upload):
    return con.execute("SELECT text FROM uploads WHERE id = ?", (upload,)).fetchone()
"""
ID_FROM_TIME = 'int(time.time()) + con.execute("SELECT count(*) FROM uploads").fetchone()[0]'
NOTES = """
import sqlite3, uuid

def open(path):
    con = sqlite3.connect(path)
    con.execute("CREATE TABLE IF NOT EXISTS notes (id, text)")
    return con

def close(con):
    con.commit()
    con.close()

def write(con, text: str):
    con.execute("INSERT INTO notes VALUES (?, ?)", (key := uuid.uuid4().hex, text))
    return key

def read(con, write):
    return con.execute("SELECT text FROM notes WHERE id = ?", (write,)).fetchone()
"""
BLOBS = """
import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS blobs (k PRIMARY KEY)")
    con.execute("CREATE TABLE IF NOT EXISTS names (k PRIMARY KEY)")
    return con

def put(con, key=("x", "y")):
    con.execute("INSERT OR IGNORE INTO blobs VALUES (?)", (key,))
    con.execute("INSERT OR IGNORE INTO names VALUES (?)", (key,))
"""
UNSYNCED_FILES = """
import pathlib, uuid

def open(path):
    return pathlib.Path(path).parent

def upload(directory):
    (directory / "tmp").write_text("text")
    return (directory / "tmp").rename(directory / uuid.uuid4().hex).name

def download(directory, upload):
    return (directory / upload).read_text()
"""
LISTS_NAMES = 'def names(con): return con.execute("SELECT k FROM names ORDER BY k").fetchall()\n'
ORPHANS = "FROM blobs WHERE k NOT IN (SELECT k FROM names)"


def quick(technique, part):
    return Check(technique, part, seed=1, effort=0.2)


def assert_found(result, text):
    assert result.status is Status.FAILED
    assert text in "\n".join(result.reproducer)
    assert result.finding.reproduction is Reproduction.CONFIRMED


def test_a_read_by_id_shows_a_partial_write_at_the_end_of_a_chain(tmp_path):
    result = run_check(write_check_file(tmp_path, INVOICES.format(begin="")), quick("kill", "refund"))
    assert_found(result, "('refunded', 'yes')")


def test_nobody_asks_for_the_id_that_a_killed_call_never_returned(tmp_path):
    checks = [quick("kill", "create"), quick("kill", "refund"), quick("interleave", "short"), quick("crowd", "1")]
    results = run_checks(write_check_file(tmp_path, INVOICES.format(begin=ATOMIC)), *checks)
    assert [result.status for result in results] == [Status.PASSED] * len(checks)


def test_the_id_that_the_killed_process_had_received_is_read(tmp_path):
    result = run_check(write_check_file(tmp_path, NOTES), quick("kill", "write"))
    assert_found(result, ".recv()")


def test_racing_calls_may_get_their_random_ids_in_either_order(tmp_path):
    path = write_check_file(tmp_path, UPLOADS.format(key="uuid.uuid4().hex"))
    assert run_check(path, quick("interleave", "short")).status is Status.PASSED


@pytest.mark.slow
def test_the_ids_that_racing_calls_return_are_read(tmp_path):
    result = run_check(write_check_file(tmp_path, UPLOADS.format(key=ID_FROM_TIME)), quick("interleave", "short"))
    assert_found(result, ".recv()")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("readers", "status"),
    [
        (f'def orphans(con): return con.execute("SELECT count(*) {ORPHANS}").fetchone()[0]', Status.FAILED),
        (f'def clean(con): return con.execute("DELETE {ORPHANS}").rowcount', Status.PASSED),
    ],
)
def test_a_result_that_never_varies_is_checked_unless_it_comes_from_a_repair(readers, status, tmp_path):
    path = write_check_file(tmp_path, BLOBS + LISTS_NAMES + readers)
    assert run_check(path, quick("kill", "put")).status is status


def test_a_read_gets_the_keys_that_a_write_lists_as_its_examples(tmp_path):
    reader = """
def has(con, key: str):
    return [con.execute(f"SELECT k FROM {table} WHERE k = ?", (key,)).fetchone() for table in ("blobs", "names")]
"""
    assert run_check(write_check_file(tmp_path, BLOBS + reader), quick("kill", "put")).status is Status.FAILED


def test_an_id_is_still_known_after_a_power_loss(tmp_path):
    result = run_check(write_check_file(tmp_path, UNSYNCED_FILES), quick("power_cut", "1"))
    assert_found(result, "t1 = ")

"""``blocked`` holds a lock on another connection during a call."""

import pytest

from fencepost.gate.runner import Check, Status
from tests.check_files import write_check_file
from tests.gate.techniques.inboxes import INBOX, open_that_executes
from tests.gate.techniques.support import assert_passed, assert_technique_passes, check_source, difference, first_result
from tests.gate.techniques.transfers import TRANSFER

pytestmark = pytest.mark.integration

IGNORES_A_LOCK_AT_ITS_SECOND_WRITE = """
import contextlib

def take(con, name, quantity):
    row = con.execute("INSERT INTO inbox VALUES (?, 0) ON CONFLICT DO NOTHING RETURNING 1", (name,)).fetchone()
    if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError
    with contextlib.suppress(sqlite3.OperationalError):
        con.execute("UPDATE inbox SET quantity = ? WHERE id = ?", (quantity, name))
    return row is not None
"""

SETS_A_LOCK_TIMEOUT_AND_IGNORES_A_FAILED_COMMIT = """
import contextlib

async def move(con):
    await con.do("PRAGMA busy_timeout = 60000")
    try:
        await con.do("BEGIN IMMEDIATE")
        (left,), = await con.do(DEBIT)
        await con.do(CREDIT)
        with contextlib.suppress(sqlite3.OperationalError):
            await con.do("COMMIT")
    except BaseException:
        await asyncio.shield(con.do("ROLLBACK"))
        raise
    return left
"""


@pytest.mark.slow
def test_a_write_lock_is_taken_in_the_middle_of_a_call(tmp_path):
    result = first_result(write_check_file(tmp_path, INBOX + IGNORES_A_LOCK_AT_ITS_SECOND_WRITE), "blocked")
    assert difference(result) == "afterwards, taken[0][1] is 0; expected 1"
    assert "while_written(call_take, 3, address=path)" in map(str.strip, result.reproducer)


def test_a_target_that_sets_a_long_lock_timeout_does_not_hang(tmp_path):
    check_file = write_check_file(tmp_path, INBOX + open_that_executes("PRAGMA busy_timeout = 60000"))
    assert_technique_passes(check_file, "blocked")


@pytest.mark.slow
def test_the_lock_timeout_of_a_cancelled_call_does_not_outlast_the_reader(tmp_path):
    source = TRANSFER + SETS_A_LOCK_TIMEOUT_AND_IGNORES_A_FAILED_COMMIT
    result = check_source(tmp_path, source, Check("blocked", "tasks cancelled", seed=1))
    assert result.status is Status.FAILED
    assert any("while_read(" in line for line in result.reproducer)


RETRIES_WITHOUT_SLEEPING = """
def take(con, name, quantity):
    while True:
        try:
            con.execute("BEGIN")
            row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
            con.execute("INSERT OR IGNORE INTO inbox VALUES (?, ?)", (name, quantity))
            con.execute("COMMIT")
            break
        except sqlite3.OperationalError:
            con.rollback()
    if row not in (None, (quantity,)):
        raise ValueError
    return row is None
"""


@pytest.mark.slow
@pytest.mark.parametrize("technique", ["blocked", "interleave"])
def test_a_call_that_retries_its_transaction_without_sleeping_does_not_hang(technique, tmp_path):
    check = Check(technique, "short", seed=1, effort=0.2, patience_s=5)
    assert_passed(check_source(tmp_path, INBOX + RETRIES_WITHOUT_SLEEPING, check))


def test_no_lock_is_counted_for_plain_files(tmp_path):
    source = """
import os
def open(path): return path
def add(path): os.makedirs(path, exist_ok=True)
def exists(path): return os.path.exists(path)
"""
    result = check_source(tmp_path, source, Check("blocked", "add", seed=1))
    assert (result.status, result.message) == (Status.SKIPPED, "there is no SQLite database to lock")
    assert not result.stats.tried_anything
    assert result.disturbed == []

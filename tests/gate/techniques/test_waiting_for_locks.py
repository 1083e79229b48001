"""A call may wait for a lock in any way. The techniques that pause the holder of the lock then let it continue."""

import pytest

from fencepost.gate.runner import Check
from tests.check_files import write_check_file
from tests.gate.techniques.inboxes import INBOX, TAKE_IN_A_TRANSACTION
from tests.gate.techniques.support import assert_passed, assert_technique_passes, check_source
from tests.gate.techniques.transfers import TRANSFER

TAKE_UNDER_A_FILE_LOCK = """
import builtins, fcntl

plain_take = take

def take(con, name, quantity):
    _, _, path = con.execute("PRAGMA database_list").fetchone()
    with builtins.open(path + ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return plain_take(con, name, quantity)
"""

TAKE_WITH_RETRIES = """
import time

def take(con, name, quantity):
    while True:
        try:
            con.execute("BEGIN IMMEDIATE")
            break
        except sqlite3.OperationalError:
            time.sleep(0.01)
    try:
        row = con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone()
        if row is None:
            con.execute("INSERT INTO inbox VALUES (?, ?)", (name, quantity))
        elif row != (quantity,):
            raise ValueError
        con.execute("COMMIT")
    except BaseException:
        con.execute("ROLLBACK")
        raise
    return row is None
"""

MOVE_WITH_RETRIES = """
SHARED = False

async def move(con):
    while True:
        try:
            await con.do("BEGIN IMMEDIATE")
            break
        except sqlite3.OperationalError:
            await asyncio.sleep(0.05)
    try:
        (left,), = await con.do(DEBIT)
        await con.do(CREDIT)
        await con.do("COMMIT")
    except BaseException:
        await con.do("ROLLBACK")
        raise
    return left
"""


@pytest.mark.slow
@pytest.mark.parametrize("technique", ["interleave", "blocked", "crowd"])
@pytest.mark.parametrize(
    "take", [TAKE_IN_A_TRANSACTION + TAKE_UNDER_A_FILE_LOCK, TAKE_WITH_RETRIES], ids=["flock", "retries"]
)
def test_a_call_may_wait_for_a_lock(technique, take, tmp_path):
    assert_technique_passes(write_check_file(tmp_path, INBOX + take), technique, effort=0.3)


@pytest.mark.integration
@pytest.mark.parametrize("technique", ["interleave", "blocked"])
def test_a_coroutine_may_retry_until_it_has_the_lock(technique, tmp_path):
    assert_passed(check_source(tmp_path, TRANSFER + MOVE_WITH_RETRIES, Check(technique, "short", seed=1)))

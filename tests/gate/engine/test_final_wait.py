"""If things can expire, time passes after a fault, too."""

import pytest

from fencepost.gate.runner import Check, Status
from tests.check_files import run_check, write_check_file

# Like Redis, this store sets a value and its expiry in two steps.
STORE = """
import sqlite3, time

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS keys (k PRIMARY KEY, n, expires)")
    return con

def _count(con):
    row = con.execute("SELECT n FROM keys WHERE expires IS NULL OR expires > ?", (time.time(),)).fetchone()
    return row[0] if row else 0
"""
TAKE = """
def take(con):
    if _count(con):
        return False
    con.execute("REPLACE INTO keys VALUES ('k', 1, {first_expiry})", {{"now": time.time()}})
    con.execute("UPDATE keys SET expires = {second_expiry}", {{"now": time.time()}})
    return True

def free(con):
    return _count(con) > 0 and con.execute("DELETE FROM keys").rowcount > 0
"""
FORGETS_EXPIRY = TAKE.format(first_expiry="NULL", second_expiry=":now + 60")
WAIT = "WAIT = 61\n"
OBSERVE = "def observe(path): return _count(open(path))\n"
MODEL = """
from fencepost import Call, Model

class Lease(Model):
    empty = 0
    def actions(self, state): return [Call("take"), Call("free"), Call("wait", (61,))]
    def take(self, state): return 1, not state
    def free(self, state): return 0, bool(state)
    def wait(self, state, seconds): return 0, None

MODEL = Lease()
"""
LIMITER = """
def take(con):
    count = _count(con) + 1
    if count == 1:
        con.execute("REPLACE INTO keys VALUES ('k', 1, NULL)")
        con.execute("UPDATE keys SET expires = ?", (time.time() + 60,))
    else:
        con.execute("UPDATE keys SET n = ?", (count,))
    return count <= 10
"""
KILL = Check("kill", "take", seed=1, effort=0.3)


@pytest.mark.slow
@pytest.mark.parametrize(
    "text",
    [WAIT + FORGETS_EXPIRY, WAIT + FORGETS_EXPIRY + OBSERVE, MODEL + FORGETS_EXPIRY + OBSERVE, WAIT + LIMITER],
    ids=["probes", "observe", "model", "limit of ten"],
)
def test_a_kill_that_leaves_a_key_without_an_expiry_is_found(text, tmp_path):
    result = run_check(write_check_file(tmp_path, STORE + text), KILL)
    assert result.status is Status.FAILED
    assert result.message == "take() leaves a partial write if its process is killed"
    assert any("time.sleep(61)" in line for line in result.reproducer)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first_expiry", "second_expiry"),
    [(":now + 30", "NULL"), (":now + 300", ":now + 60")],
    ids=["before the wait ends", "after several waits"],
)
def test_a_killed_call_may_leave_a_reservation_that_expires(first_expiry, second_expiry, tmp_path):
    text = STORE + WAIT + TAKE.format(first_expiry=first_expiry, second_expiry=second_expiry)
    assert run_check(write_check_file(tmp_path, text), KILL).status is Status.PASSED

"""``interleave`` lets data expire in the middle of any call, but does not blame a call for a long pause."""

import pytest

from fencepost.gate.runner import Check, Status
from tests.gate.techniques.support import assert_passed, check_source

pytestmark = pytest.mark.slow

# As in Redis, each command is atomic, and reads the clock for itself.
STORE = """
import sqlite3, time

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS keys (key PRIMARY KEY, value, expires)")
    con.create_function("now", 0, time.time)
    return con

def _get(con, key, column="value"):
    row = con.execute(f"SELECT {column} FROM keys WHERE key = ? AND expires > now()", (key,)).fetchone()
    return row and row[0]

def _add(con, key, seconds):
    upsert = "INSERT INTO keys VALUES (?, 1, now() + ?) ON CONFLICT DO UPDATE SET value = 1, expires = excluded.expires"
    return con.execute(f"{upsert} WHERE expires <= now()", (key, seconds)).rowcount == 1

def _increment(con, key):
    con.execute(
        "UPDATE keys SET value = iif(expires > now(), value + 1, 1), expires = iif(expires > now(), expires, 1e99)"
        " WHERE key = ?",
        (key,),
    )
"""
WAIT = "WAIT = 11\n"  # so long that the reproducers are not run

RAISES = """
def use(con):
    return "new" if _add(con, "code", 5) else int(_get(con, "code"))
"""
RETURNS_NONE = """
def use(con):
    _add(con, "code", 5)
    return _get(con, "code")
"""
RAISES_WITH_THE_TIME_LEFT = """
def use(con):
    return "new" if _add(con, "code", 5) else round(_get(con, "code", "expires - now()"))
"""
LOSES_THE_EXPIRY = """
def use(con):
    if not _add(con, "hits", 5):
        _increment(con, "hits")

def hits(con):
    return _get(con, "hits")
"""
MODEL = """
from fencepost import Call, Model

class Code(Model):
    empty = None
    def actions(self, state): return [Call("use"), Call("wait", (11,))]
    def use(self, state): return 1, state or "new"
    def wait(self, state, seconds): return None, None

MODEL = Code()

def observe(path): return _get(open(path), "code")
"""

TRIES_AGAIN = """
def use(con):
    while not _add(con, "code", 5):
        if code := _get(con, "code"):
            return code
    return "new"
"""
STARTS_A_LEASE_WITH_THE_OLD_TIME = """
def use(con):
    expires = time.time() + 5
    with con:
        con.execute("BEGIN IMMEDIATE")
        if _get(con, "lease"):
            return False
        con.execute("REPLACE INTO keys VALUES ('lease', 1, ?)", (expires,))
    return True
"""
NOTICES_THAT_ITS_OWN_LOCK_HAS_EXPIRED = """
def use(con):
    with con:
        con.execute("BEGIN IMMEDIATE")
        _add(con, "lock", 1)
        is_new = _add(con, "code", 5)
        if not _get(con, "lock"):
            raise RuntimeError("the lock has expired")
        con.execute("DELETE FROM keys WHERE key = 'lock'")
    return is_new
"""
HAS_TWO_LIFETIMES = """
def use(con):
    with con:
        con.execute("BEGIN IMMEDIATE")
        return _add(con, "long", 7), _add(con, "short", 3)
"""
USE = Check("interleave", "use", seed=1, effort=0.3)


@pytest.mark.parametrize(
    "source",
    [WAIT + RAISES, WAIT + RETURNS_NONE, WAIT + RAISES_WITH_THE_TIME_LEFT, WAIT + LOSES_THE_EXPIRY, MODEL + RAISES],
    ids=["raises", "returns None", "time left", "loses the expiry", "model"],
)
def test_an_expiry_within_a_call_that_would_write_afterwards_is_found(source, tmp_path):
    result = check_source(tmp_path, STORE + source, USE)
    assert result.status is Status.FAILED
    assert any("time.sleep(11)" in line for line in result.reproducer)


@pytest.mark.parametrize(
    "source",
    [TRIES_AGAIN, STARTS_A_LEASE_WITH_THE_OLD_TIME, NOTICES_THAT_ITS_OWN_LOCK_HAS_EXPIRED, HAS_TWO_LIFETIMES],
    ids=["tries again", "shorter lease", "own lock", "two lifetimes"],
)
def test_a_call_that_copes_with_an_expiry_passes(source, tmp_path):
    result = check_source(tmp_path, STORE + WAIT + source, USE)
    assert_passed(result)
    assert (("use",), ("wait",)) in [race.workload for race in result.explored]

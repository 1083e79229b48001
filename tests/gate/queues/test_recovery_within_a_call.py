"""``open`` must leave the work of a call alone, even if that call claims and finishes it."""

import pytest

from fencepost.gate.runner import Check
from tests.gate.techniques.support import assert_passed, check_source, replace_once

pytestmark = pytest.mark.slow

SQL = """
def open(address):
    con = _connect(address)
    con.execute("CREATE TABLE IF NOT EXISTS letters (name text PRIMARY KEY, state text)")
    con.execute("UPDATE letters SET state = 'new' WHERE state = 'sending'")
    return con
def add(con): con.execute("INSERT INTO letters VALUES ('a', 'new') ON CONFLICT DO NOTHING")
def send(con):
    if con.execute("UPDATE letters SET state = 'sending' WHERE state = 'new'").rowcount:
        con.execute("UPDATE letters SET state = 'sent'")
        return "a"
"""
SQLITE = f"import sqlite3\ndef _connect(path): return sqlite3.connect(path, isolation_level=None)\n{SQL}"
SEND = Check("interleave", "send", seed=1, effort=0.1)


def test_an_open_that_only_creates_tables_is_not_raced(tmp_path):
    source = replace_once(SQLITE, """con.execute("UPDATE letters SET state = 'new' WHERE state = 'sending'")""", "")
    result = check_source(tmp_path, source, SEND)
    assert_passed(result)
    assert not [race for race in result.explored if ("open", "send") in race.workload]

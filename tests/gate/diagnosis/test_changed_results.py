"""A finding shows what a call has returned, even if that object changes when its handle is closed."""

import pytest

from fencepost.gate.runner import Check, Status
from tests.check_files import run_check, write_check_file

FLAG = """
import sqlite3
from fencepost import Call, Model

class Flag(Model):
    empty = 0
    probes = [Call("get")]

    def actions(self, state):
        return [Call("get")]

    def get(self, state):
        return state, state

MODEL = Flag()

def open(path):
    return sqlite3.connect(path)
"""
LIST_THAT_IS_CLEARED = """
CACHE = []

def get(con):
    CACHE.clear()
    CACHE.append(7)
    return CACHE

def close(con):
    CACHE.clear()
    con.close()
"""
LAZY_RECORD = """
class Record:
    def __init__(self, con):
        self.con = con

    def __repr__(self):
        return f"[{self.con.execute('SELECT 7').fetchone()[0]}]"

def get(con):
    return Record(con)
"""


@pytest.mark.slow
@pytest.mark.parametrize("get", [LIST_THAT_IS_CLEARED, LAZY_RECORD], ids=["mutable", "lazy"])
def test_a_result_is_shown_as_it_was_at_the_time_of_the_violation(get, tmp_path):
    result = run_check(write_check_file(tmp_path, FLAG + get), Check("replay", "1-of-12"))
    assert result.status is Status.FAILED
    assert str(result.finding.diagnostic.difference) == "get() returned [7]; expected 0"
    assert any(line.endswith("# [7]") for line in result.reproducer)

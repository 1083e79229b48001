"""A technique that meets a wrong result reports it, even if its own fault is not the cause."""

import shutil

import pytest

from fencepost.findings.kinds import Kind
from fencepost.gate.runner import Check, Status
from tests.gate.techniques.support import check_source

SWITCH = """
import sqlite3
from fencepost import Call, Model

class Switch(Model):
    empty = 0
    def actions(self, state): yield Call("off" if state else "on")
    def on(self, state): return 1, "right"
    def off(self, state): return 0, None

MODEL = Switch()

def open(path): return sqlite3.connect(path, isolation_level=None)
def on(con): con.execute("PRAGMA user_version = 1"); return "wrong"
def off(con): con.execute("PRAGMA user_version = 0")
def observe(path): return open(path).execute("PRAGMA user_version").fetchall()[0][0]
"""
NEEDS_STRACE = pytest.mark.skipif(not shutil.which("strace"), reason="strace is not installed")


@pytest.mark.integration
@pytest.mark.parametrize("check", [Check("kill", "off"), pytest.param(Check("power_cut", "1"), marks=NEEDS_STRACE)])
def test_a_wrong_result_on_the_way_to_a_fault_fails_the_check(check, tmp_path):
    result = check_source(tmp_path, SWITCH, check)
    assert result.status is Status.FAILED
    assert result.finding.diagnostic.kind is Kind.WRONG_RESULT

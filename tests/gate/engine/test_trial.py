"""A trial checks what its model can decide, and nothing else."""

import pytest

from fencepost.gate.runner import Check, Status
from tests.check_files import run_check, write_check_file
from tests.cli.helpers import ROOT

THREE_CALLS = """
import sqlite3
from fencepost import Call, Model
class ThreeCalls(Model):
    empty = 0
    def actions(self, calls): return [Call("look")] if calls < 3 else []
    def look(self, calls): return calls + 1, 1
    def view(self, calls): return None
MODEL = ThreeCalls()
def open(path): return sqlite3.connect(path)
def look(con): return con.execute("SELECT 1").fetchone()[0]
def observe(path): return None
"""
"""A check file whose histories end after one round. Its calls take no lock, so timing decides nothing."""


@pytest.mark.slow
def test_a_crowd_goes_on_after_a_history_that_the_model_cannot_decide():
    result = run_check(ROOT / "worker.py", Check("crowd", "1", seed=1))
    assert result.status is Status.PASSED
    # Of 234: a round is smaller if no further call suits all possible states.
    assert result.stats.by_key()["calls at the same time"] > 190


@pytest.mark.slow
def test_a_crowd_goes_on_after_a_history_that_allows_no_further_call(tmp_path):
    result = run_check(write_check_file(tmp_path, THREE_CALLS), Check("crowd", "1", seed=1))
    assert result.status is Status.PASSED
    assert result.stats.by_key()["calls at the same time"] == 234  # three in each of 1 + 2 + ... + 12 rounds

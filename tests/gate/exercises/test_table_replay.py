"""The replay of an exercise writes each state into the tables, instead of running the calls that lead there."""

import pytest

from fencepost.gate.runner import Check, Status
from tests.check_files import run_check
from tests.gate.exercises.solutions import WORKER, worker_with_code_in_claim

pytestmark = pytest.mark.slow

HANGS_IF_THERE_IS_A_JOB = """
if con.execute("SELECT count(*) FROM jobs").fetchall() != [(0,)]:
    __import__("threading").Event().wait()
"""
PROXY_THAT_STAYS_IN_A_TRANSACTION = """
class Proxy:
    def __init__(self, con):
        self.con = con

    def __getattr__(self, name):
        return getattr(self.con, name)

def open_queue(path, *, open_queue=open_queue):
    return Proxy(open_queue(path))

def _unwrapping(function):
    def call(proxy, *arguments, **options):
        proxy.con.rollback()
        try:
            return function(proxy.con, *arguments, **options)
        finally:
            proxy.con.execute("BEGIN")
    return call

enqueue, claim, finish, redrive = map(_unwrapping, [enqueue, claim, finish, redrive])
"""


def replay(directory, text):
    path = directory / "worker.py"
    path.write_text(text)
    return run_check(path, Check("replay", "2-of-12", effort=0.05, patience_s=1))


def test_a_hang_gets_no_reproducer_that_would_start_in_the_wrong_state(tmp_path):
    result = replay(tmp_path, worker_with_code_in_claim(HANGS_IF_THERE_IS_A_JOB))
    assert result.status is Status.FAILED
    assert result.message.endswith("does not return within 1 s")
    assert result.reproducer == []


def test_an_open_transaction_is_found_if_the_handle_wraps_its_connection(tmp_path):
    result = replay(tmp_path, WORKER.read_text() + PROXY_THAT_STAYS_IN_A_TRANSACTION)
    assert result.message == "enqueue() left a transaction open"


def test_a_missing_hook_is_reported_with_its_function(tmp_path):
    result = replay(tmp_path, WORKER.read_text().replace('_reach(fault, "after-claim")', "pass"))
    assert result.message == "claim() called the hooks ['after-commit']; expected ['after-claim', 'after-commit']"

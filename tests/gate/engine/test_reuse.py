"""Handles stay open from one trial to the next. That causes no false alarm, and hides no bug of a new handle."""

import pytest

from fencepost.gate.runner import Status
from tests.gate.engine.counter import STORAGES, check_counter, read_log

pytestmark = pytest.mark.slow

TRIAL_COUNT = 32  # without reuse, each of them would open three handles

LOSES_AN_UPDATE_IN_ITS_FIRST_CALL = """
if q["calls"] == 1:
    row = q["con"].execute("SELECT v FROM a").fetchall()[0]
    q["con"].execute("UPDATE a SET v = ?", row)
"""
FAILS_AFTER_FOUR_CALLS_IN_ONE_FORK = """
pids = vars(add).setdefault("pids", [])
pids.append(os.getpid())
if _is_in_a_fork() and pids.count(os.getpid()) > 4:
    os.write(LOG, b"!")
    return -1
"""


@pytest.mark.parametrize("storage", STORAGES)
def test_most_trials_open_no_handle(storage, tmp_path):
    assert check_counter(tmp_path, storage=storage).status is Status.PASSED
    assert len(read_log(tmp_path)) < TRIAL_COUNT


@pytest.mark.parametrize("failure", ["return -1", "raise OSError", "threading.Event().wait()"])
def test_a_handle_that_fails_only_after_many_trials_is_no_finding(failure, tmp_path):
    result = check_counter(tmp_path, f'if q["calls"] > 9: {failure}')
    assert (result.status, result.message) == (Status.PASSED, "")
    assert result.stats.by_key() == check_counter(tmp_path).stats.by_key()


def test_a_traced_process_that_fails_only_after_many_trials_is_no_finding(tmp_path):
    result = check_counter(tmp_path, FAILS_AFTER_FOUR_CALLS_IN_ONE_FORK, technique="syscalls")
    assert result.status is Status.PASSED
    assert result.stats.by_key()["system calls cut"] == 40
    assert "!" in read_log(tmp_path)


def test_a_bug_in_the_first_call_on_a_handle_is_found(tmp_path):
    assert check_counter(tmp_path, LOSES_AN_UPDATE_IN_ITS_FIRST_CALL).status is Status.FAILED

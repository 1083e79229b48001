"""``threads`` lets two threads share one handle."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.runner import Check, Runner, Status
from fencepost.gate.techniques.crowd.technique import CALLS
from fencepost.gate.techniques.threads import FIRST_MOMENT, RIVAL_CALLS
from tests.check_files import write_check_file
from tests.cli.helpers import INBOX
from tests.gate.techniques.counters import counter
from tests.gate.techniques.support import assert_passed, check_source, replace_once, run_reproducer

pytestmark = pytest.mark.integration

NO_LOCK = "contextlib.nullcontext()"
THREADS = "THREADS = True\n"

# This is what a single CPU usually does, but not reliably.
ONE_AFTER_ANOTHER = """
from fencepost.gate.techniques import threads as _technique
_technique.at_once = lambda call, other: (call(), other())
"""
ON_ONE_CPU = """
import os
if hasattr(os, "sched_setaffinity"):
    os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
"""

ASYNC_OPEN = """
async def open(path):
    return Counter(path)
"""


def check_threads(directory, source, part):
    return check_source(directory, source + THREADS, Check("threads", part, seed=1))


@pytest.mark.slow
@pytest.mark.parametrize("part", ["short", "add"])
def test_a_lost_update_is_found_and_reproduced(part, tmp_path):
    result = check_threads(tmp_path, counter(lock=NO_LOCK), part)
    assert result.status is Status.FAILED

    _expected, *output = run_reproducer(tmp_path, result).stdout.splitlines()
    assert output
    assert "3" not in "".join(output), "neither thread sees the sum of both numbers"


def test_a_lost_update_is_found_at_full_speed(tmp_path):
    # Without a second idle CPU, the other thread runs only while this one blocks, so let it block after its read.
    source = replace_once(counter(lock=NO_LOCK), ".fetchone()[0]", ".fetchone()[0]; threading.Event().wait(0.01)")
    assert check_threads(tmp_path, source, "full speed").status is Status.FAILED


def test_a_lost_update_is_found_although_no_calls_overlap_at_full_speed(tmp_path):
    assert check_threads(tmp_path, counter(lock=NO_LOCK) + ONE_AFTER_ANOTHER, "full speed").status is Status.FAILED


def test_a_crowd_goes_on_until_calls_have_overlapped(tmp_path):
    result = check_source(tmp_path, INBOX.read_text() + ON_ONE_CPU, Check("crowd", "1", effort=0.01))
    assert_passed(result)
    assert result.stats[CALLS] > 0


@pytest.mark.slow
@pytest.mark.parametrize("part", ["short", "add", "full speed"])
def test_a_handle_with_a_lock_passes(part, tmp_path):
    result = check_threads(tmp_path, counter(), part)
    assert_passed(result)
    assert result.stats[RIVAL_CALLS] > 0


def test_the_first_moment_takes_no_more_trials_in_a_longer_call(tmp_path):
    more_moments = replace_once(counter(), "return counter.add(number)", "len(''); return counter.add(number)")
    short = check_threads(tmp_path, counter(), FIRST_MOMENT)
    long = check_threads(tmp_path, more_moments, FIRST_MOMENT)
    assert_passed(long)
    assert long.stats[RIVAL_CALLS] == short.stats[RIVAL_CALLS] > 0


@pytest.mark.parametrize("part", ["add", FIRST_MOMENT])
def test_a_handle_that_refuses_a_second_thread_is_skipped(part, tmp_path):
    result = check_threads(tmp_path, counter(lock=NO_LOCK, check_same_thread=True), part)
    assert result.status is Status.SKIPPED
    assert result.message == "the handle cannot be used from a second thread"


def test_threads_and_forks_are_tried_only_on_request(tmp_path):
    with Runner(write_check_file(tmp_path, counter(lock=NO_LOCK))) as runner:
        assert {check.technique for check in runner.checks}.isdisjoint({"threads", "forks"})


def test_a_check_file_with_coroutines_cannot_ask_for_threads(tmp_path):
    with pytest.raises(ConfigError, match="THREADS cannot be used with an async open"):
        Runner(write_check_file(tmp_path, counter(lock=NO_LOCK) + ASYNC_OPEN + THREADS))

"""``threads`` lets two threads share one handle."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.runner import Check, Runner
from fencepost.gate.techniques.threads import FIRST_MOMENT, RIVAL_CALLS
from tests.check_files import write_check_file
from tests.corpus import source_of
from tests.gate.techniques.support import assert_passed, check_source, replace_once

pytestmark = pytest.mark.slow

COUNTER = source_of("calls/threads_locked")


ASYNC_OPEN = """
async def open(path):
    return Counter(path)
"""


def check_threads(directory, source, part):
    return check_source(directory, source, Check("threads", part, seed=1))


def test_the_first_moment_takes_no_more_trials_in_a_longer_call(tmp_path):
    more_moments = replace_once(COUNTER, "return counter.add(number)", "len(''); return counter.add(number)")
    short = check_threads(tmp_path, COUNTER, FIRST_MOMENT)
    long = check_threads(tmp_path, more_moments, FIRST_MOMENT)
    assert_passed(long)
    assert long.stats[RIVAL_CALLS] == short.stats[RIVAL_CALLS] > 0


def test_threads_and_forks_are_tried_only_on_request(tmp_path):
    with Runner(write_check_file(tmp_path, replace_once(COUNTER, "THREADS = True", ""))) as runner:
        assert {check.technique for check in runner.checks}.isdisjoint({"threads", "forks"})


def test_a_check_file_with_coroutines_cannot_ask_for_threads(tmp_path):
    with pytest.raises(ConfigError, match="THREADS cannot be used with an async open"):
        Runner(write_check_file(tmp_path, COUNTER + ASYNC_OPEN))

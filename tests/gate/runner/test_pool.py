"""Only the first runner of a file tests whether its results repeat."""

from contextlib import closing

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.runner import Runner, RunnerContext, RunSettings
from fencepost.gate.runner.pool import RunnerPool
from tests.check_files import write_check_file

COUNTS_IN_THE_HANDLE = """
import itertools, pathlib

def open(path):
    return pathlib.Path(path), itertools.count()

def touch(handle):
    path, counter = handle
    path.write_text("touched")
    return next(counter)
"""


@pytest.mark.slow
def test_a_runner_repeats_the_calls_unless_another_has_done_so(tmp_path):
    path = write_check_file(tmp_path, COUNTS_IN_THE_HANDLE)
    with pytest.raises(ConfigError, match="the same calls give different results"):
        Runner(path)
    with Runner(path, RunSettings(is_known_to_repeat=True)) as runner:
        assert runner.checks


@pytest.mark.slow
def test_only_a_further_runner_is_told_that_the_results_repeat(tmp_path):
    path = write_check_file(tmp_path, COUNTS_IN_THE_HANDLE)
    with closing(RunnerPool(path, RunSettings(), RunnerContext())) as runners:
        with pytest.raises(ConfigError, match="the same calls give different results"), runners.borrow():
            pass
        write_check_file(tmp_path, COUNTS_IN_THE_HANDLE.replace("next(counter)", "0"))
        with runners.borrow() as first:
            write_check_file(tmp_path, COUNTS_IN_THE_HANDLE)
            with runners.borrow() as second:
                assert second is not first

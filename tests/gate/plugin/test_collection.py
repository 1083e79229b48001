"""Only the first runner of a file tests whether its results repeat."""

from types import SimpleNamespace

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.plugin import collection
from fencepost.gate.report.acceptance import Acceptance
from fencepost.gate.runner import Check, Result, Runner, RunnerContext, RunSettings, Status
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


@pytest.mark.integration
def test_a_runner_repeats_the_calls_unless_another_has_done_so(tmp_path):
    path = write_check_file(tmp_path, COUNTS_IN_THE_HANDLE)
    with pytest.raises(ConfigError, match="the same calls give different results"):
        Runner(path)
    with Runner(path, RunSettings(is_known_to_repeat=True)) as runner:
        assert runner.checks


def test_only_a_further_runner_is_told_that_the_results_repeat(request, tmp_path, monkeypatch):
    told = []

    def start_runner(_path, settings, _context):
        told.append(settings.is_known_to_repeat)
        return SimpleNamespace(
            must_repeat=False, survey="", guarantees=None, techniques={}, run=run, close=lambda: None
        )

    def run(check):
        if check.part == "first":  # its runner is busy now
            return file.run_check(Check("kill", "second"), "second")
        return Result(Status.PASSED)

    monkeypatch.setattr(collection, "Runner", start_runner)  # real ones would overlap only by timing
    settings = SimpleNamespace(exercises={}, known=[], acceptance=Acceptance(), run_settings=RunSettings(), effort=1)
    (file,) = collection.target_files(request.session, [str(tmp_path / "mine.py")], settings, RunnerContext())
    file.load()
    assert file.run_check(Check("kill", "first"), "first").status is Status.PASSED
    assert told == [False, True]

"""The clocks of reproducers end a loop that waits for them, as the clock of a check does."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

WAIT = """
import time

def wait(timeout_s):
    deadline = time.time() + timeout_s
    rounds = 0
    while time.time() <= deadline:
        rounds += 1
        assert rounds < 1000
"""


def output_of(program, tmp_path):
    path = tmp_path / "reproducer.py"
    path.write_text(program)
    return subprocess.check_output([sys.executable, path], text=True).split()  # noqa: S603


def test_a_stopped_clock_creeps_only_for_a_loop_that_waits(tmp_path):
    program = """
from fencepost.program.clocks import set_clock
set_clock("2030-01-01T00:00:00+00:00")
stamps = {time.time() for _ in range(2000)}
wait(60)
print(len(stamps), 60 < time.time() - min(stamps) < 67)
"""
    assert output_of(WAIT + program, tmp_path) == ["1", "True"]


def test_time_stands_still_in_a_race_until_the_call_has_run_for_a_while(tmp_path):
    program = """
import time
from fencepost.program import deadlines
with deadlines.time_standing_still():
    deadlines.PATIENCE_S = 3600
    started = time.time()
    time.sleep(0.01)
    print(time.time() == started)
    deadlines.PATIENCE_S = 0
    print(time.time() > started)
"""
    assert output_of(program, tmp_path) == ["True", "True"]

"""``programs`` runs random sequences of calls. They differ from each other, and no failure among them is lost."""

from itertools import combinations

import hypothesis
import pytest

from fencepost.gate.building_blocks.random_programs import PROGRAM_LENGTH
from fencepost.gate.runner import Check, Runner, RunSettings, Status
from fencepost.gate.target.source import module_at
from tests.check_files import write_check_file
from tests.gate.techniques.support import INBOX, INBOX_FILE, check_source

ECHO = """
import os
from fencepost import Call, Model

class Echo(Model):
    empty = 0

    def actions(self, state):
        return [Call("say", (number,)) for number in range(10)]

    def say(self, state, number):
        return state, number

MODEL = Echo()

def open(path):
    return path

def observe(path):
    return 0
"""

SAY_AND_LOG = """
LOG = os.open(os.path.join(os.path.dirname(__file__), "digits"), os.O_WRONLY | os.O_CREAT | os.O_APPEND)

def say(q, number):
    os.write(LOG, b"%d" % number)
    return number
"""

TAKE_THAT_IS_WRONG_IF = """
plain_take = take
results = []

def take(con, name, quantity):
    results.append(plain_take(con, name, quantity))
    return 7 if {condition} else results[-1]
"""


@pytest.mark.slow
def test_no_program_is_almost_a_copy_of_another(tmp_path):
    result = check_source(tmp_path, ECHO + SAY_AND_LOG, Check("programs", "1", seed=1))
    assert result.stats.by_key() == {"programs": 100, "calls": 3000}

    digits = (tmp_path / "digits").read_text()
    programs = [digits[start : start + PROGRAM_LENGTH] for start in range(0, 3000, PROGRAM_LENGTH)]
    for one, other in combinations(programs, 2):
        equal_calls = sum(left == right for left, right in zip(one, other, strict=True))
        assert equal_calls < 20


@pytest.mark.slow
def test_a_failure_counts_if_it_happens_only_once(tmp_path):
    source = INBOX + TAKE_THAT_IS_WRONG_IF.format(condition="len(results) == 40")
    assert check_source(tmp_path, source, Check("programs", "1")).status is Status.FAILED


@pytest.mark.slow
def test_a_program_that_has_failed_is_tried_first_next_time(tmp_path):
    rare_bug = TAKE_THAT_IS_WRONG_IF.format(condition="results[-5:] == [True, False, False, False, True]")
    settings = RunSettings(examples=str(tmp_path / "examples"))

    def status(runner, effort):
        return runner.run(Check("programs", "1", seed=2, effort=effort)).status

    with (
        Runner(write_check_file(tmp_path, INBOX + rare_bug), settings) as broken,
        Runner(INBOX_FILE, settings) as correct,
    ):
        assert status(broken, effort=0.01) is Status.PASSED
        assert status(broken, effort=3) is Status.FAILED
        assert status(correct, effort=0.1) is Status.PASSED  # another target must not discard the saved program
        assert status(broken, effort=0.01) is Status.FAILED


def test_in_this_test_suite_a_seed_draws_the_same_whatever_else_is_imported(tmp_path):
    """Otherwise, a failure in a run of all tests would not come back when its test runs alone."""

    def draw_numbers():
        numbers = []

        @hypothesis.seed(7)
        @hypothesis.given(hypothesis.strategies.integers())
        def collect(number):
            numbers.append(number)

        collect()
        return numbers

    before = draw_numbers()
    (tmp_path / "constants.py").write_text(f"NUMBERS = {list(range(1000, 1900))}")
    module_at(tmp_path / "constants.py", "constants")
    assert draw_numbers() == before

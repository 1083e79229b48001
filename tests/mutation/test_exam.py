"""The wrong implementations fit the shipped files; and the exam fails where the gate is wrong."""

from __future__ import annotations

import subprocess
import sys
from collections import Counter

import pytest

from tests.mutation.faults import candidates, changed

ALL = [each for exercise in ("worker", "client") for each in candidates(exercise)]


def test_every_change_is_python_and_has_a_name_of_its_own() -> None:
    for each in ALL:
        compile(each.text, each.name, "exec")
    assert not [name for name, count in Counter((each.exercise, each.name) for each in ALL).items() if count > 1]
    assert not [each.name for each in ALL if each.must_be != "right" and not each.why]


def test_blocks_take_the_place_of_lines() -> None:
    assert changed("a\nb\nc\n", "", "-a\n+x\n+y\n@\n-c") == "x\ny\nb\n"


@pytest.mark.parametrize("text", ["b\n", "a\na\n"])
def test_a_line_that_is_not_there_once_is_told(text: str) -> None:
    with pytest.raises(ValueError, match="once"):
        changed(text, "", "-a\n+x")


def exam(*words: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "tests.mutation", *words]
    return subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603 - our own module


def test_a_wrong_one_is_found() -> None:
    done = exam("a quantity of nothing is taken")
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.splitlines()[-1] == "1 passed, 0 failed, in 1 checks"


def test_a_wrong_one_that_is_not_found_fails_the_exam() -> None:
    done = exam("a quantity of nothing is taken", "--technique", "blocked", "--effort", "0.01")
    assert done.returncode == 1
    assert "right, must be wrong" in done.stdout


def test_a_right_one_is_asked_every_check() -> None:
    done = exam("no index is made", "--technique", "blocked", "--effort", "0.01")
    assert (done.returncode, done.stdout.splitlines()[-1]) == (0, "1 passed, 0 failed, in 6 checks")


def test_a_technique_may_have_fewer_checks_than_a_quick_exam_asks() -> None:
    done = exam("no index is made", "--technique", "power_cut", "--quick")
    assert (done.returncode, done.stdout.splitlines()[-1]) == (0, "1 passed, 0 failed, in 1 checks")


def test_there_are_right_ones_of_both_exercises() -> None:
    right = [each for each in ALL if each.advised]
    assert min(Counter(each.exercise for each in right).values()) >= 6

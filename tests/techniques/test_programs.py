"""The random programs differ from each other, and none that goes wrong is lost."""

from itertools import combinations
from operator import eq
from pathlib import Path

from hypothesis import given, seed
from hypothesis import strategies as st

from fencepost.runner import Check, Result, Runner
from fencepost.target.source import module_at

ECHO = """
import os, signal
from fencepost import Call, Model

class Echo(Model):
    empty = 0
    def actions(self, state): return [Call("say", (number,)) for number in range(10)]
    def say(self, state, number): return state, number

MODEL, NOTES = Echo(), os.open(__file__ + ".said", os.O_WRONLY | os.O_CREAT | os.O_APPEND)

def open(path): return path
def observe(path): return 0
def say(q, number):
    os.write(NOTES, b"%d" % number)
    {}
    return number
"""


def judged(folder: Path, line: str = "") -> Result:
    (folder / "mine.py").write_text(ECHO.format(line))
    with Runner(folder / "mine.py") as runner:
        return runner.run(Check("programs", "1", seed=1))


def test_no_program_is_almost_a_copy_of_another(tmp_path: Path) -> None:
    assert judged(tmp_path).did == {"programs": 100, "calls": 3000}
    said = (tmp_path / "mine.py.said").read_text()
    programs = [said[start : start + 30] for start in range(0, 3000, 30)]
    assert max(sum(map(eq, *pair)) for pair in combinations(programs, 2)) < 20


def test_a_wrong_program_counts_if_no_time_is_left_to_repeat_it(tmp_path: Path) -> None:
    result = judged(tmp_path, "if number == 7: return signal.raise_signal(signal.SIGALRM)")
    assert (result.verdict, result.headline) == ("wrong", "say(q, 7)  # None, must be 7")


def test_a_seed_draws_the_same_whatever_else_is_imported(tmp_path: Path) -> None:
    """Otherwise, what failed among all tests would not come back with its seed in one test."""

    def drawn() -> list[int]:
        numbers = list[int]()
        seed(7)(given(st.integers())(lambda number: numbers.append(number)))()  # noqa: PLW0108 - it needs the name
        return numbers

    before = drawn()
    (tmp_path / "constants.py").write_text(f"NUMBERS = {[*range(1000, 1900)]}")
    module_at(tmp_path / "constants.py", "constants")
    assert drawn() == before

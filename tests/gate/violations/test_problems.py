"""A wrong state is described by the first value in it that differs."""

from typing import NamedTuple

import pytest

from fencepost.gate.violations.problems import WrongState


class Job(NamedTuple):
    name: str
    token: int


class State(NamedTuple):
    jobs: tuple[Job, ...]


def test_the_path_has_the_names_of_fields_and_the_indices_of_rows():
    actual = State((Job("a", 1), Job("b", 1), Job("c", 1)))
    expected = State((Job("a", 1), Job("b", 2), Job("x", 1)))
    assert WrongState.between(actual, expected) == WrongState("jobs[1].token", "1", ("2",))


def test_tables_of_different_lengths_are_shown_as_a_whole():
    difference = WrongState.between(State(()), State((Job("a", 1),)))
    assert difference == WrongState("jobs", "()", ("(Job(name='a', token=1),)",))


@pytest.mark.parametrize(("actual", "expected"), [([1], [2]), ("locked", (1,))])
def test_anything_but_two_tuples_is_shown_as_a_whole(actual, expected):
    assert WrongState.between(actual, expected) == WrongState("", repr(actual), (repr(expected),))


def test_a_mixture_of_two_allowed_states_is_shown_as_a_whole():
    assert WrongState.between((1, 0), (0, 0), (1, 1)) == WrongState("", "(1, 0)", ("(0, 0)", "(1, 1)"))

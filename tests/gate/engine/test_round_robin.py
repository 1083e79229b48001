"""Lists take turns, and none is built before its first item is needed."""

from fencepost.gate.engine.round_robin import round_robin


def test_a_group_that_has_ended_is_skipped():
    assert list(round_robin([[1, 4, 6], [], [2], [3, 5]])) == [1, 2, 3, 4, 5, 6]


def test_a_group_is_taken_only_when_it_is_its_turn():
    groups = iter([[1, 3], [2]])
    assert next(round_robin(groups)) == 1
    assert list(groups) == [[2]]

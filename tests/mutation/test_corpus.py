"""Every mutant still applies to the shipped files, and the corpus is well-formed."""

from collections import Counter

import pytest

from tests.mutation.corpus import EXERCISES, Expectation, apply_patch, implementations

ALL = [implementation for exercise in EXERCISES for implementation in implementations(exercise)]


@pytest.mark.slow
def test_every_implementation_compiles():
    for implementation in ALL:
        compile(implementation.source, implementation.name, "exec")


def test_titles_are_unique():
    counts = Counter(implementation.title for implementation in ALL)
    assert [title for title, count in counts.items() if count > 1] == []


def test_every_mutant_that_must_be_found_gives_a_reason():
    mutants = [implementation for implementation in ALL if implementation.expectation is not Expectation.PASSES]
    assert [mutant.name for mutant in mutants if not mutant.reason] == []


@pytest.mark.parametrize("exercise", EXERCISES)
def test_each_exercise_has_at_least_six_alternative_solutions(exercise):
    alternatives = [solution for solution in ALL if solution.exercise == exercise and solution.is_alternative]
    assert len(alternatives) >= 6


def test_hunks_replace_and_delete_lines():
    assert apply_patch("a\nb\nc\n", "-a\n+x\n+y\n@\n-c") == "x\ny\nb\n"


@pytest.mark.parametrize("source", ["b\n", "a\na\n"])
def test_a_hunk_must_match_exactly_once(source):
    with pytest.raises(ValueError, match="exactly once"):
        apply_patch(source, "-a\n+x")

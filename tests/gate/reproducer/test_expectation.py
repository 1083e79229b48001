"""A run shows the bug only if it does what the check recorded."""

import pytest

from fencepost.gate.reproducer.expectation import ACTUAL, EXPECTED, UNCAUGHT, Ending, Expectation, Printed, Thrown

RIVAL = Printed("B: add() returned")
WRONG = Printed(ACTUAL, "1")
LOCKED = Thrown(UNCAUGHT, ("OperationalError", "database is locked"), "locked")


@pytest.mark.parametrize(
    ("outcomes", "ending", "mismatch"),
    [
        ([RIVAL, WRONG], Ending.FINISHES, None),
        ([WRONG, RIVAL], Ending.FINISHES, None),
        ([RIVAL, Printed(ACTUAL, "2")], Ending.FINISHES, 'it printed "actual: 2", whereas the check got 1'),
        ([WRONG], Ending.FINISHES, 'it never printed "B: add() returned"'),
        ([LOCKED], Ending.FINISHES, "it raised OperationalError: locked"),
        ([RIVAL], Ending.EXITS, "it exited early"),
        ([RIVAL, WRONG], Ending.HANGS, "it did not finish in time, whereas the check finished"),
    ],
)
def test_every_outcome_and_the_ending_must_match(outcomes, ending, mismatch):
    assert Expectation((RIVAL, WRONG)).mismatch(outcomes, ending) == mismatch


@pytest.mark.parametrize(
    ("names", "matches"), [((), True), (("database is locked",), True), (("KeyError",), False)], ids=str
)
def test_an_exception_is_compared_by_name(names, matches):
    assert (Expectation((Thrown(UNCAUGHT, names),)).mismatch([LOCKED], Ending.FINISHES) is None) == matches


def test_a_hang_counts_only_once_the_program_has_reached_the_call():
    expectation = Expectation((RIVAL,), Ending.HANGS)
    assert expectation.mismatch([RIVAL], Ending.HANGS) is None
    assert expectation.mismatch([], Ending.HANGS) == "it did not finish in time"
    assert expectation.mismatch([RIVAL], Ending.FINISHES) == "it finished, whereas the check did not finish in time"


@pytest.mark.parametrize(
    ("recorded", "printed", "correct", "matches"),
    [
        ("(1, 1790000000.5)", "(1, 1790000007.25)", "(2, some float)", True),
        ("(1, 1790000000.5)", "(2, 1790000007.25)", "(2, some float)", False),
        ("'2026-01-02 03:04:05'", "'2026-01-02 03:04:09'", "None", True),
        ("['00000000000000aa', '00000000000000aa']", "['00000000000000bb', '00000000000000bb']", "[]", True),
        ("['00000000000000aa', '00000000000000aa']", "['00000000000000bb', '00000000000000cc']", "[]", False),
        ("1790000000", "1790000060", "1790000060", False),
        ("1234567", "1234568", "0", False),
    ],
)
def test_times_and_random_ids_may_differ_unless_they_are_what_is_wrong(recorded, printed, correct, matches):
    expectation = Expectation((Printed(ACTUAL, recorded),), correct_values=(correct,))
    assert (expectation.mismatch([Printed(ACTUAL, printed)], Ending.FINISHES) is None) == matches


@pytest.mark.parametrize(
    ("value", "correct", "is_still_wrong"),
    [
        ("(1, 77)", {"correct_parts": ("10",)}, True),
        ("(1, 10)", {"correct_parts": ("10",)}, False),
        ("(1, None)", {"correct_parts": ("10",)}, False),
        ("(1, 77)", {"correct_values": ("(1, 10)",)}, True),
        ("(1, 10)", {"correct_values": ("(1, 10)",)}, False),
    ],
)
def test_another_wrong_number_does_not_contradict_the_check(value, correct, is_still_wrong):
    expectation = Expectation((Printed(EXPECTED), Printed(ACTUAL, "(1, 99)")), **correct)
    outcomes = [Printed(EXPECTED), Printed(ACTUAL, value)]
    assert expectation.is_wrong_by_other_numbers(outcomes) is is_still_wrong
    assert expectation.is_contradicted_by(outcomes, Ending.FINISHES) is not is_still_wrong

import pytest

from fencepost.gate.reproducer.turns import turns_of
from fencepost.gate.violations.faults import Turn
from fencepost.schedules.executions import Action, Execution, Request, ScheduledStep, Wait


def action(actor, text, *marks, wait=None):
    return Action(actor, Request(text), wait=wait, marks=list(marks))


def turns(*steps):
    """Each step is an action, or a list of an action and those that it resumes."""
    groups = [step if isinstance(step, list) else [step] for step in steps]
    return turns_of(Execution([ScheduledStep((0, 1), first, resumed) for first, *resumed in groups]))


def test_a_turn_ends_at_the_first_mark_of_the_next_step():
    assert turns(
        action(0, "SELECT", "call", "statement", "statement"),  # the second one is a BEGIN, which is no step
        action(1, "DELETE", "call", "statement"),
        action(0, "UPDATE", "statement"),
    ) == (Turn(0, "statement 3", "UPDATE"), Turn(1, "end"), Turn(0, "end"))


def test_each_kind_of_point_is_counted_by_itself():
    first, *_ = turns(
        action(0, "open a", "call", "open"),
        action(0, "SELECT", "statement"),
        action(1, "open a", "call", "open"),
        action(0, "open b", "open"),
    )
    assert first.point == "open 2"


def test_a_pause_before_an_unmarked_step_moves_to_the_next_mark():
    first, *_ = turns(
        action(0, "SELECT", "call", "statement"),
        action(1, "DELETE", "call", "statement"),
        action(0, "fetch"),
        action(0, "UPDATE", "statement"),
    )
    assert first == Turn(0, "statement 2", "UPDATE")


@pytest.mark.parametrize("wait", [Wait.IN_SERVER, Wait.FOR_LOCK])
def test_a_blocked_actor_keeps_its_goal_until_it_is_resumed(wait):
    assert turns(
        action(0, "UPDATE", "call", "statement"),
        action(1, "UPDATE", "call", "statement", wait=wait),
        [action(0, "COMMIT", "statement"), action(1, "UPDATE", "statement")],
        action(0, "SELECT", "statement"),
        action(1, "COMMIT", "statement"),
    ) == (
        Turn(0, "statement 2", "COMMIT"),
        Turn(1, "statement 3", "COMMIT", waits=True),
        Turn(0, "statement 3", "SELECT"),
        Turn(1, "statement 3", "COMMIT"),
        Turn(0, "end"),
        Turn(1, "end"),
    )

"""The law, on a model of three lines: a counter that can be raised, and read."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import product

import pytest

from fencepost.model.base import (
    ANYTHING,
    INDETERMINATE,
    LOCKED,
    Call,
    Invariant,
    Model,
    Operation,
    Step,
    Ticket,
    in_any_order,
    outcomes,
    same,
    steps,
)
from fencepost.model.explore import Broken, StateSpace, way

ADD, TWICE, READ = Call("add", (1,)), Call("twice"), Call("read")


class Counter(Model):
    empty = 0

    def actions(self, state: int) -> Iterator[Call]:
        yield from (ADD, TWICE, READ) if state < 4 else (READ,)

    def add(self, state: int, by: int) -> Step:
        return state + by, state + by

    def twice(self, state: int) -> Step:
        """Commits two times."""
        return state + 2, "done"

    def read(self, state: int) -> Step:
        return state, state

    def between(self, state: int, call: Call) -> Sequence[int]:
        return (state + 1,) if call == TWICE else ()


def left(*made: Operation, concurrent: bool = False) -> set[int]:
    return outcomes(Counter(), 0, made, concurrent=concurrent)


def test_a_right_reply_leads_to_the_next_state() -> None:
    assert left(Operation(ADD, 1), Operation(READ, 1)) == {1}


def test_no_order_explains_a_wrong_reply() -> None:
    assert left(Operation(ADD, 2)) == set()


def test_calls_of_one_time_have_any_order() -> None:
    assert left(Operation(READ, 1), Operation(ADD, 1)) == {1}
    assert left(Operation(ADD, 2), Operation(ADD, 1)) == {2}


def test_the_calls_of_a_second_handle_keep_their_order() -> None:
    assert left(Operation(ADD, 1, handle=1), Operation(ADD, 3, handle=1), Operation(ADD, 2)) == {3}
    assert left(Operation(ADD, 3, handle=1), Operation(ADD, 1, handle=1), Operation(ADD, 2)) == set()
    assert left(Operation(ADD, 3, handle=1), Operation(ADD, 1, handle=2), Operation(ADD, 2)) == {3}


def test_a_call_without_a_reply_was_made_or_not() -> None:
    assert left(Operation(ADD, INDETERMINATE)) == {0, 1}
    assert left(Operation(TWICE, INDETERMINATE)) == {0, 1, 2}


def test_locked_is_an_excuse_only_beside_others() -> None:
    assert left(Operation(ADD, LOCKED)) == set()
    assert left(Operation(ADD, LOCKED), concurrent=True) == {0}
    assert left(Operation(TWICE, LOCKED), concurrent=True) == {0, 1}


@pytest.mark.parametrize("replies", list(product((1, 2, 3), repeat=3)))
def test_three_calls_of_one_time_get_three_places(replies: tuple[int, ...]) -> None:
    assert bool(left(*(Operation(ADD, reply) for reply in replies))) == (sorted(replies) == [1, 2, 3])


def test_others_may_come_between_two_commits() -> None:
    assert left(Operation(TWICE, "done"), Operation(READ, 1)) == {2}
    assert left(Operation(TWICE, "done"), Operation(READ, 3)) == set()
    assert left(Operation(TWICE, "done"), Operation(ADD, 2)) == {ANYTHING}
    assert left(Operation(TWICE, "done"), Operation(ADD, 4)) == set()


def test_replies_are_the_same_only_if_their_types_are() -> None:
    assert not same(1, 1.0)
    assert not same((1,), [1])
    assert same({"a": 1, "b": 2}, {"b": 2, "a": 1})
    assert not same({"a": 1}, {"a": True})


def test_every_state_is_reached_by_a_shortest_program() -> None:
    world = StateSpace(Counter())
    assert [(state, len(program)) for state, program in world.states] == [
        (0, 0),
        (1, 1),
        (2, 1),
        (3, 2),
        (4, 2),
        (5, 3),
    ]
    assert world.transitions == {"add": 4, "twice": 4, "read": 6}


def test_a_model_that_breaks_its_law_is_told() -> None:
    class Violation(Counter):
        @property
        def invariants(self) -> dict[str, Invariant]:
            return {"never above 3": lambda _before, _call, after, _reply: after <= 3}

    with pytest.raises(Broken, match="never above 3"):
        StateSpace(Violation())


def test_calls_are_made_at_once_only_where_the_model_allows_each_order() -> None:
    assert in_any_order(Counter(), 2, [[ADD], [ADD, READ]])
    assert not in_any_order(Counter(), 3, [[ADD], [READ, ADD]])  # from 4 on, only READ may be asked


def test_a_ticket_is_the_last_argument() -> None:
    class Desk(Counter):
        def take(self, state: int, by: int, ticket: Ticket) -> Step:
            return state + by, ticket

    assert steps(Desk(), 5, Call("take", (2,), Ticket(1))) == [(7, Ticket(1))]


def test_several_steps_may_be_right() -> None:
    class Dice(Counter):
        def add(self, state: int, _by: int) -> list[Step]:  # type: ignore[override]  # it returns more
            return [(state + by, state + by) for by in (1, 2)]

    assert outcomes(Dice(), 0, [Operation(ADD, 2), Operation(ADD, 3)], concurrent=False) == {3}
    assert outcomes(Dice(), 0, [Operation(ADD, INDETERMINATE)], concurrent=False) == {0, 1, 2}
    assert outcomes(Dice(), 0, [Operation(ADD, 3)], concurrent=False) == set()
    world = StateSpace(Dice())
    assert way(world.model, 0, (ADD, ADD), 3) == [Operation(ADD, 1), Operation(ADD, 3)]
    assert way(world.model, 0, (ADD, ADD), 5) is None

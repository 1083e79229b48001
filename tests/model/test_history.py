"""The judge of histories agrees with a search that keeps nothing, and finds the first answer that nothing explains."""

from __future__ import annotations

import random
from collections.abc import Sequence
from math import inf
from typing import Any

from fencepost.model.base import INDETERMINATE, Call, Model, same, steps
from fencepost.model.history import FAILED, REGISTERS, Made, Undecided, explained, shortest

FEW = 20
REGISTER = REGISTERS["register"]


def plain(model: Model, calls: Sequence[Made], state: Any) -> bool:
    """Each call that may be the next, and then the rest."""
    if all(made.result == INDETERMINATE for made in calls):
        return True
    for number, (call, reply, began, _) in enumerate(calls):
        rest = [*calls[:number], *calls[number + 1 :]]
        if all(began <= other.ended for other in rest):
            for after, right in steps(model, state, call):
                if (reply == INDETERMINATE or same(reply, right)) and plain(model, rest, after):
                    return True
            if model.excused(call, reply) and plain(model, rest, state):
                return True
    return False


def history(chance: random.Random, count: int) -> list[Made]:
    """Calls of three processes on one register; some replies are wrong. The more calls, the fewer of them overlap, as a
    plain search would not come to its end.
    """
    made, value, free = list[Made](), REGISTER.empty, [0.0, 0.0, 0.0]
    for _ in range(count):
        process = min(range(3), key=free.__getitem__)
        began = free[process] + chance.random() * count / 3
        call = chance.choice([Call("read"), Call("write", (chance.randrange(3),)), Call("cas", (0, 1))])
        value, reply = steps(REGISTER, value, call)[0]
        ended = began + chance.random() * 2
        free[process] = ended
        answer = chance.random()
        if answer < 0.05 and count <= FEW:
            made.append(Made(call, INDETERMINATE, began))
        else:
            made.append(Made(call, chance.choice([0, 1, 2, FAILED]) if answer > 0.97 else reply, began, ended))
    return made


def test_a_plain_search_says_the_same() -> None:
    said = []
    for seed in range(400):
        chance = random.Random(seed)
        made = history(chance, chance.choice([6, 10, 20, 40]))
        said.append(explained(REGISTER, made))
        assert said[-1] == plain(REGISTER, sorted(made, key=lambda each: each.began), REGISTER.empty), seed
    assert 100 < sum(said) < 300


def test_a_state_may_be_none() -> None:
    assert explained(REGISTER, [Made(Call("read"), None, 0, 1)])
    assert not explained(REGISTER, [Made(Call("read"), 0, 0, 1)])


def test_the_shortest_beginning_ends_with_the_first_answer_that_is_wrong() -> None:
    right = [Made(Call("write", (number,)), number, 2 * number, 2 * number + 1) for number in range(1, 9)]
    late = Made(Call("read"), 3, 9.5, 12)
    assert shortest(REGISTER, [*right, Made(Call("read"), 8, 20, 21)]) is None
    assert shortest(REGISTER, [*right, late]) == [
        *right[:4],
        Made(*right[4][:1], right[4].result, 10, 11),
        right[5]._replace(result=INDETERMINATE, ended=inf),
        late,
    ]


def test_a_plain_search_says_the_same_with_many_lost_replies():
    said = []
    for seed in range(400):
        chance = random.Random(seed)
        made = [
            Made(each.call, INDETERMINATE, each.began) if chance.random() < 0.3 else each
            for each in history(chance, 10)
        ]
        said.append(explained(REGISTER, made))
        assert said[-1] == plain(REGISTER, made, REGISTER.empty), seed
    assert 20 < sum(said) < 380


def test_a_wrong_history_stays_wrong_if_the_budget_ends_while_it_is_shortened():
    made = [Made(Call("read"), 3, 0, 1), Made(Call("read"), None, 2, 3)]
    searches = iter(["the first"])

    def budget(_configurations):
        if not next(searches, None):
            raise Undecided

    assert shortest(REGISTER, made, budget) == made
    assert shortest(REGISTER, made) == made[:1]

"""``orders_of`` lists the linearizations whose existence the checker decides."""

from random import Random

from fencepost import Call, Model
from fencepost.model.base import LOCKED
from fencepost.model.history import INDETERMINATE, Operation, next_time, overlapping
from fencepost.model.linearizability import final_states
from fencepost.model.orders import orders_of

STATES = range(3)


class Register(Model):
    empty = 0

    def swap(self, state, value):
        return value, state


class SlowRegister(Register):
    def between(self, _state, _call):
        return [0]


def swap(value, result):
    return Operation(Call("swap", (value,)), result)


def test_the_orders_end_in_the_states_that_the_checker_finds():
    random = Random(1)
    explained = 0
    for _ in range(300):
        history = []
        for _ in range(2):
            results = random.choices([*STATES, INDETERMINATE, LOCKED], k=random.randint(1, 3))
            history += overlapping([swap(random.choice(STATES), each) for each in results], next_time(history))
        ends = {order.state for order in orders_of(Register(), history, [0], STATES)}
        assert ends == final_states(Register(), history)
        explained += bool(ends)
    assert explained > 30


def test_the_final_state_tells_whether_a_killed_call_took_effect():
    history = [swap(1, INDETERMINATE)]
    assert [order.positions for order in orders_of(Register(), history, [0], [1])] == [(0,)]
    assert [order.positions for order in orders_of(Register(), history, [0], [0])] == [()]


def test_a_call_that_stopped_between_its_commits_cannot_be_repeated():
    (order,) = orders_of(SlowRegister(), [swap(1, INDETERMINATE)], [2], [0])
    assert not order.is_sequential

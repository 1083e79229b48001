"""What a subclass of Model gets by default."""

import pytest

from fencepost.base.errors import ConfigError
from fencepost.model.base import Call, Model, Ticket
from fencepost.model.queries import steps
from tests.model.counter import Counter


def test_the_operations_are_the_public_methods_that_a_subclass_adds():
    class Larger(Counter):
        limit = 9

        def reset(self, _state):
            return 0, None

        def _helper(self):
            pass

    assert Larger().operations == ["reset", "add", "twice", "read"]


def test_model_reserves_no_further_names_that_an_operation_could_have():
    reserved = (
        "actions beside between excused hooked hooks invariants key large operations part probes smaller variants "
        "view worlds"
    )
    assert [name for name in dir(Model) if not name.startswith("_")] == reserved.split()


def test_the_ticket_of_a_call_is_its_last_argument():
    class Desk(Counter):
        def take(self, state, amount, ticket):
            return state + amount, ticket

    assert steps(Desk(), 5, Call("take", (2,), Ticket(1))) == [(7, Ticket(1))]


def test_an_operation_that_returns_only_a_state_is_named():
    class Forgetful(Counter):
        def add(self, state, amount):
            return state + amount

    with pytest.raises(ConfigError) as raised:
        steps(Forgetful(), 5, Call("add", (2,)))
    assert str(raised.value) == "Forgetful.add() must return a pair (new_state, result) or a list of pairs, not 7"

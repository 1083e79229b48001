"""The declaration of an operation must have the right types. Its model decides whether a call reaches its hooks."""

from dataclasses import replace

import pytest

from model import arguments as arg
from model import worker
from model.operations import OPERATIONS, Caller, Operation

BEFORE, _ = worker.enqueue(worker.State(), "a", 5, 0, 9, 2)


@pytest.mark.parametrize(
    ("after", "result", "has_hooks"),
    [
        pytest.param(worker.State(), True, True, id="a change"),
        pytest.param(worker.State(), None, False, id="a claim that only quarantines"),
        pytest.param(worker.State(), [], False, id="a claim of several jobs that only quarantines"),
        pytest.param(BEFORE, b"ACK 0\n", False, id="a duplicate"),
        pytest.param(BEFORE._replace(), True, True, id="a heartbeat that writes the same values"),
        pytest.param(BEFORE._replace(), 0, False, id="a purge that finds nothing"),
    ],
)
def test_only_a_call_that_writes_has_hooks(after, result, has_hooks):
    operation = OPERATIONS["claim"]
    assert operation.hooks_reached(BEFORE, after, result) == (operation.hooks if has_hooks else {})


@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("arguments", arg.QTY),
        ("arguments", ["qty"]),
        ("hooks", ("after-commit",)),
        ("hooks", {"after-commit": "ROLLED_BACK"}),
        ("hooks", {"after-commit": 3}),
        ("first_transaction", "claim"),
        ("needs", "leased"),
        ("is_transaction", Caller.WORKER),
        ("caller", "worker"),
        ("writes", "jobs"),
        ("writes", None),
        ("duplicate", arg.QTY),
        ("duplicate", ("qty",)),
    ],
)
def test_a_field_of_the_wrong_type_is_named(field, value):
    with pytest.raises(TypeError, match=f"^the declaration of enqueue is wrong: `{field}` must [^;]*$"):
        replace(OPERATIONS["enqueue"], **{field: value})


@pytest.mark.parametrize(
    ("field", "value"),
    [("name", 1), ("allowed", int), ("options", [1, 2]), ("few", [1]), ("means", "clock"), ("sets", "qty")],
)
def test_a_field_of_an_argument_with_the_wrong_type_is_named(field, value):
    with pytest.raises(TypeError, match=f"enqueue is wrong: in the Argument .*, `{field}` must"):
        Operation(worker.enqueue, [arg.QTY._replace(**{field: value})])


def test_the_model_is_a_function_and_not_its_name():
    with pytest.raises(TypeError, match="must begin with a function of the model, but has 'enqueue'"):
        Operation("enqueue", [])


def test_a_list_serves_as_a_tuple():
    assert replace(OPERATIONS["enqueue"], needs=["dead"], writes=["jobs"], duplicate=[arg.QTY]).writes == ["jobs"]

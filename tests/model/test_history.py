"""The logical times that are assigned to operations."""

import pickle
from itertools import permutations

import pytest

from fencepost.model.history import INDETERMINATE, Operation, in_sequence, next_time, overlapping
from tests.model.counter import READ


def reads_by(*clients):
    return [Operation(READ, 0, client) for client in clients]


def precedence(history):
    """Return the pairs of indices of which the first operation ends before the second starts."""
    return {
        (one, other) for one, other in permutations(range(len(history)), 2) if history[one].end < history[other].start
    }


def test_operations_in_sequence_precede_each_other():
    assert precedence(in_sequence(reads_by(0, 1, 0))) == {(0, 1), (0, 2), (1, 2)}


@pytest.mark.parametrize(
    ("clients", "expected"),
    [
        ((0, 1, 2), set()),
        ((0, 0, 0), set()),
        ((1, 1, 0), {(0, 1)}),
        ((0, 1, 1, 1, 2), {(1, 2), (1, 3), (2, 3)}),
    ],
)
def test_overlapping_operations_are_ordered_only_within_a_client_that_is_not_shared(clients, expected):
    assert precedence(overlapping(reads_by(*clients))) == expected


def test_two_clients_with_consecutive_calls_cannot_overlap():
    with pytest.raises(ValueError, match="only one client"):
        overlapping(reads_by(1, 1, 2, 2))


def test_operations_are_contended_if_several_overlap():
    assert [operation.contended for operation in overlapping(reads_by(0, 1))] == [True, True]
    assert [operation.contended for operation in overlapping(reads_by(0))] == [False]


@pytest.mark.parametrize("clients", [(0,), (0, 1), (1, 1, 0), (0, 1, 1)])
@pytest.mark.parametrize("assign_times", [in_sequence, overlapping])
def test_the_next_time_is_after_every_operation(assign_times, clients):
    history = assign_times(reads_by(*clients), start=5)
    assert all(5 <= operation.start <= operation.end < next_time(history) for operation in history)


def test_an_indeterminate_operation_survives_pickling():
    operation = Operation(READ, INDETERMINATE, client=1, start=2, end=3, contended=True)
    received = pickle.loads(pickle.dumps(operation))  # noqa: S301 - the test's own data
    assert received == operation
    assert received.result is INDETERMINATE

"""A cancelled call is the plain call to models and caches, but never loses its cancellation."""

import copy
import pickle

import pytest

from fencepost.gate.violations.timeline import Cancellation, CancelledCall
from fencepost.model.base import Call, Ticket

CALL = Call("claim", ("worker",), Ticket(1))
CANCELLED = CancelledCall(CALL, Cancellation((2, 3), patience_s=0.5))


def test_a_cancelled_call_compares_and_hashes_like_the_plain_call():
    assert CANCELLED == CALL
    assert hash(CANCELLED) == hash(CALL)
    assert str(CANCELLED) == str(CALL)


def test_plain_removes_the_cancellation():
    assert type(CANCELLED.plain) is Call
    assert CANCELLED.plain == CALL


def through_pickle(value):
    return pickle.loads(pickle.dumps(value))  # noqa: S301 - pickled right here


@pytest.mark.parametrize("duplicate", [copy.copy, copy.deepcopy, through_pickle])
def test_a_copy_keeps_the_cancellation(duplicate):
    assert duplicate(CANCELLED) == CALL
    assert duplicate(CANCELLED).cancellation == CANCELLED.cancellation


def test_replacing_a_field_keeps_the_cancellation():
    changed = CANCELLED._replace(ticket=None)
    assert changed == Call("claim", ("worker",))
    assert changed.cancellation == CANCELLED.cancellation

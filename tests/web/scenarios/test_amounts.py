"""Which numbers of a response are wrong amounts, and which merely show the rows."""

import json

import pytest

from fencepost.web.data.units import Ending, Outcome
from fencepost.web.scenarios.amounts import amounts_in, unexplained


def amounts_of(body):
    return amounts_in(Outcome(Ending.ACCEPTED, "200", body=json.dumps(body), is_json=True))


@pytest.mark.parametrize(
    ("actual", "correct", "wrong"),
    [
        ({"cart": {"total": "12.50"}}, {"cart": {"total": "6.25"}}, ["cart.total"]),
        ({"total": "12.50"}, {"total": 12.5}, []),
        ({"votes": 2}, {"votes": 1}, ["votes"]),
        ({"count": 2, "items": [5, 5]}, {"count": 1, "items": [5]}, []),
        ({"votes": 2, "options": [1, 2]}, {"votes": 1, "options": [1, 2]}, ["votes"]),
        ({"paid": 2, "cartId": 2, "user_id": 2}, {"paid": 1, "cartId": 1, "user_id": 1}, ["paid"]),
        ({"latest": 700_000_002, "took": 3, "ok": True}, {"latest": 700_000_001, "took": 4, "ok": False}, []),
        ([{"price": 2}], [{"price": 1}], []),
    ],
)
def test_only_a_number_that_is_derived_from_the_rows_is_a_wrong_amount(actual, correct, wrong):
    assert list(unexplained(amounts_of(actual), amounts_of(correct))) == wrong

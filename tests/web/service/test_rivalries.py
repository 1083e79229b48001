"""Which two requests to one endpoint may rule each other out."""

from dataclasses import replace

import pytest

from fencepost.web.data.footprints import Footprint, Transition
from fencepost.web.data.recordings import OrmName, RecordedUnit, Snapshot, TableRows
from fencepost.web.service.rivalries import asks_for_something_else, contested_column

STATE = ("orders", "state")


def footprint(before, after):
    return Footprint(transitions=frozenset({Transition(STATE, before, after)}))


def request_that_found(value, *, is_refused):
    return RecordedUnit(
        endpoint="PATCH /orders",
        test="",
        code="400",
        orm=OrmName.DJANGO,
        snapshot=Snapshot({"orders": TableRows(("state",), [(value,)])}),
        used_tables=frozenset({"orders"}),
        is_refused=is_refused,
    )


@pytest.mark.parametrize(
    ("before", "after", "column"),
    [("paid", "canceled", STATE), ("paid", "shipped", None), ("shipped", "delivered", None)],
)
def test_two_accepted_requests_must_leave_one_value_in_two_directions(before, after, column):
    other = request_that_found(before, is_refused=False)
    assert contested_column(footprint("paid", "shipped"), other, footprint(before, after)) == column


@pytest.mark.parametrize(
    ("before", "after", "found", "column"),
    [
        ("paid", "shipped", "shipped", STATE),
        ("paid", "shipped", "paid", None),
        ("f", "t", 1, STATE),
        ("f", "t", 0, None),
        ("NULL", "<time>", "2020-01-01 10:00:00", STATE),
        ("NULL", "<time>", None, None),
    ],
)
def test_a_refused_request_must_have_found_what_the_other_one_leaves(before, after, found, column):
    refused = request_that_found(found, is_refused=True)
    assert contested_column(footprint(before, after), refused, Footprint()) == column


@pytest.mark.parametrize(
    ("path", "words", "differs"),
    [("/orders/2/cancel", [], True), ("/orders/2/ship", ["express"], True), ("/orders/2/ship", [], False)],
)
def test_another_id_does_not_make_another_request(path, words, differs):
    one = replace(request_that_found("paid", is_refused=False), url_path="/orders/1/ship")
    assert asks_for_something_else(one, replace(one, url_path=path, typed_words=frozenset(words))) == differs

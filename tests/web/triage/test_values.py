"""Where the values of a new row come from."""

from collections import Counter
from types import SimpleNamespace

import pytest

from fencepost.web.execution.changes import Change, ChangeType
from fencepost.web.triage.values import has_computed_state


def row_with(**content):
    return Change(ChangeType.INSERT, "entries", after=str(content), content={"kind": "plain", **content})


@pytest.mark.parametrize(
    ("alone", "second", "is_state"),
    [
        ({"terms": "confirmed"}, {"terms": "On waiting list"}, True),
        ({}, {"terms": "over_limit"}, True),
        ({"terms": "free"}, {"terms": "free"}, False),
        ({"title": "Assigned to Ann"}, {"title": "Updated"}, False),
    ],
)
def test_a_status_marks_a_second_row_but_a_title_does_not(alone, second, is_state):
    run = SimpleNamespace(changes=Counter([row_with(**alone)]))
    assert has_computed_state(row_with(**second), [run]) == is_state

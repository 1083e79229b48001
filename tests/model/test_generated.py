"""Only those parts of a result are masked that never have a definite value."""

import pytest

from fencepost.model.comparison import Wildcard
from fencepost.model.generated import generated_places, masked
from fencepost.model.instances import Instance

TEXT = Wildcard("str")


def note(**attributes):
    return Instance(("Note", attributes))


@pytest.mark.parametrize(
    ("expected", "actual", "text"),
    [
        pytest.param([TEXT, None], "x", "some str", id="whole result"),
        pytest.param([[], [(1, TEXT)]], [(1, "x"), (2, "y")], "[(1, some str), (2, some str)]", id="any row"),
        pytest.param([note(text="a", id=TEXT)], note(text="x", id="x"), "Note(text='x', id=some str)", id="attribute"),
        pytest.param([{"id": TEXT}], {"id": None}, "{'id': None}", id="another type"),
        pytest.param([{"id": TEXT}, {"id": "root"}], {"id": "x"}, "{'id': 'x'}", id="sometimes definite"),
    ],
)
def test_a_result_is_masked_where_the_expected_ones_have_wildcards(expected, actual, text):
    assert repr(masked(actual, generated_places(expected))) == text

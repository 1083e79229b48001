"""Lists whose order does not count."""

import pytest

from fencepost.model.comparison import AnyOrder, Wildcard, same_result
from fencepost.model.generated import differing_orders, generated_places, masked

SOME_STR = Wildcard("str")


@pytest.mark.parametrize(
    ("actual", "matches"),
    [
        (["a", "b", 1], True),
        ([1, "b", "a"], True),
        (["a", "a", 1], True),
        (["b", "c", 1], False),
        (["a", "b", True], False),
        (["a", "b"], False),
        (("a", "b", 1), False),
    ],
)
def test_each_item_needs_a_partner_of_its_own(actual, matches):
    assert same_result(actual, AnyOrder("list", (SOME_STR, "a", 1))) is matches


@pytest.mark.parametrize(
    ("first", "second", "orders"),
    [
        ([("x7", "a"), ("y2", "b")], [("k4", "b"), ("q9", "a")], (": list in any order",)),
        ([("x7", "a"), ("y2", "b")], [("q9", "a"), ("k4", "b")], ()),
        ([1, 2], [2, 3], ()),
        ([[1, 2], [3, 4]], [[2, 1], [3, 4]], ("[]: list in any order",)),
        ({"new": [1, 2], "old": [3, 4]}, {"new": [1, 2], "old": [4, 3]}, ("['old']: list in any order",)),
    ],
)
def test_only_a_list_whose_items_have_moved_has_a_random_order(first, second, orders):
    assert differing_orders(first, second) == orders


def test_a_masked_result_prints_like_the_expected_one():
    expected = AnyOrder.of([(SOME_STR, "b"), (SOME_STR, "a")])
    actual = masked([("k4", "b"), ("q9", "a")], generated_places([expected]))
    assert repr(actual) == repr(expected) == "[(some str, 'a'), (some str, 'b')] in any order"

"""When an actual result matches an expected one."""

from fencepost.model.comparison import Wildcard, same_result


def test_equal_results_of_different_types_differ():
    assert not same_result(1, 1.0)
    assert not same_result((1,), [1])
    assert not same_result({"a": 1}, {"a": True})


def test_the_order_of_a_dict_does_not_matter():
    assert same_result({"a": 1, "b": 2}, {"b": 2, "a": 1})


def test_a_wildcard_matches_any_value_of_its_type():
    assert same_result(["id", 17], ["id", Wildcard("int")])
    assert not same_result(["id", "17"], ["id", Wildcard("int")])

"""The results of a target without a model become plain values, and two of them have a common pattern."""

import itertools
import pickle
from dataclasses import dataclass

from hypothesis import given
from hypothesis import strategies as st

from fencepost.engine.normalization import generalize, normalize
from fencepost.model.comparison import same_result

PLAIN_VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(max_size=3),
    lambda items: st.lists(items, max_size=3) | st.dictionaries(st.text(max_size=2), items, max_size=3),
    max_leaves=8,
)


@dataclass
class Mail:
    text: str
    to: list[object]


class WithoutAttributes:
    def __repr__(self):
        return "a secret"


@given(PLAIN_VALUES, PLAIN_VALUES)
def test_a_value_matches_what_it_has_in_common_with_any_other(first, second):
    assert same_result(first, generalize(first, first))
    assert same_result(first, generalize(first, second))
    if same_result(second, first):
        assert same_result(generalize(first, second), first)


@given(PLAIN_VALUES)
def test_a_plain_value_stays_as_it_is(value):
    assert normalize(value) == value


@given(PLAIN_VALUES)
def test_an_object_becomes_builtins_that_can_be_pickled(value):
    pickled = pickle.dumps(normalize({1: (Mail("a", [value]), WithoutAttributes())}))
    assert pickle.loads(pickled) == {1: (("Mail", {"text": "a", "to": [value]}), "a secret")}  # noqa: S301 - our own


def test_iterators_and_sets_become_lists():
    assert normalize(iter("ab")) == ["a", "b"]
    assert normalize({"b", "a"}) == ["a", "b"]


def test_an_endless_iterator_is_truncated():
    assert set(normalize(itertools.repeat(1))) == {1}


def test_an_object_prints_like_a_dataclass():
    first = normalize([Mail("a", [Mail("b", [])])])
    assert repr(first) == "[Mail(text='a', to=[Mail(text='b', to=[])])]"
    assert repr(normalize(first)) == repr(first)
    assert repr(generalize(first, normalize([Mail("c", [])]))) == "[Mail(text=some str, to=some list)]"

"""The EDN reader reads back what was written, and rejects everything else with a ValueError."""

import contextlib
import json
from fractions import Fraction

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fencepost.gate.histories import edn
from fencepost.gate.histories.events import read_events

VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | st.text(),
    lambda values: st.lists(values) | st.dictionaries(st.text(), values),
)
TOKENS = ["{", "}", "[", "]", "(", ")", "#{", "#_", "#tag", '"', "\\", ";", "\n", " ", "1", "1/0", "nil", '{"']
FIELDS = [":process ", ":type ", ":invoke ", ":f ", ":time ", ":key "]


def to_edn(value):
    if isinstance(value, list):
        return f"[{' '.join(map(to_edn, value))}]"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{to_edn(key)} {to_edn(item)}" for key, item in value.items()) + "}"
    return "nil" if value is None else json.dumps(value, ensure_ascii=False)


@given(VALUES)
def test_a_value_is_read_back(value):
    text = to_edn(value)
    assert edn.read(f"{text} rest") == (value, len(text))


@given(st.lists(st.sampled_from(TOKENS + FIELDS)).map("".join))
def test_no_line_with_a_map_is_skipped(text):
    with contextlib.suppress(ValueError):
        skipped = read_events(text).skipped_lines
        assert not any(text.split("\n")[line - 1].startswith("{") for line in skipped)


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("(:a/b sym 12N 1.5M 1/2)", ["a/b", "sym", 12, 1.5, Fraction(1, 2)]),
        ('#{[1] #inst "2026"}', frozenset({(1,), "2026"})),
        ("[1 #_ 2 ; three\n #_ [4]]", [1]),
        (r'[\] #"\d+"]', ["]", r"\d+"]),
    ],
)
def test_the_extra_syntax_of_clojure_is_read(text, value):
    assert edn.read(text) == (value, len(text))

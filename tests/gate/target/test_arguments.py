"""The type of a parameter gives the values to try for it."""

from dataclasses import dataclass, field
from types import ModuleType

from fencepost.gate.target.arguments import examples_of


@dataclass
class Mail:
    text: str
    to: list[str] = field(default_factory=list)


def test_a_simple_type_has_examples_that_are_easy_to_read():
    assert examples_of(str) == ["a", "b"]


def test_a_compound_type_is_built_from_the_same_examples():
    assert set(examples_of(str | None)) == {"a", "b", None}
    assert [1] in examples_of(list[int])
    assert Mail("a") in examples_of(Mail)


def test_a_type_that_cannot_be_built_has_no_examples():
    assert examples_of(ModuleType) == []

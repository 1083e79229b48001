import ast

import pytest

from fencepost.gate.target.syntax import is_type_checking


@pytest.mark.parametrize(
    ("condition", "expected"),
    [("TYPE_CHECKING", True), ("typing.TYPE_CHECKING", True), ("not TYPE_CHECKING", False), ("DEBUG", False)],
)
def test_only_a_block_that_never_runs_is_for_type_checking(condition, expected):
    (statement,) = ast.parse(f"if {condition}: pass").body
    assert is_type_checking(statement) is expected

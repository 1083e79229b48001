"""A program includes the definitions that it needs, and no others."""

import ast

from hypothesis import given
from hypothesis import strategies as st

from fencepost.gate.reproducer.dependencies import needed


@given(st.permutations("ABCDE"), st.integers(0, 4))
def test_a_chain_of_definitions_is_included_up_to_the_name_that_is_used(names, used):
    operands = ["len(os.path.sep)", *names[:-1]]
    chain = [f"{name} = {operand} + 1" for name, operand in zip(names, operands, strict=True)]
    statements = ast.parse("\n".join(["import json, os.path", *chain])).body
    assert needed(statements, [names[used]]) == ["import os.path", *chain[: used + 1]]

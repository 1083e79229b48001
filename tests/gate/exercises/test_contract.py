"""A contract is read from Markdown."""

import ast

import pytest

from fencepost.gate.exercises.contract import read_contract
from fencepost.gate.violations.violation import Clause, Force

SHOP = """\
# Shop
```python
import math
```
### tea must: Tea costs 4

The menu.

```python
shop
```
### milk should: Milk is free

As with `pay`. Also checked by: `order`.

```python
1
```
```python
2
```
"""


def contract_from(directory, text):
    path = directory / "shop.md"
    path.write_text(text)
    return read_contract(path)


def test_a_contract_has_helpers_and_then_a_clause_for_each_heading(tmp_path):
    contract = contract_from(tmp_path, SHOP)
    tea, milk = contract.clauses
    assert [ast.unparse(helper) for helper in contract.helpers] == ["import math"]
    assert tea == Clause("tea", Force.MUST, sentence="Tea costs 4", source="The menu.", programs=("shop\n",))
    assert milk.force is Force.ADVICE
    assert milk.programs == ("1\n", "2\n")


def test_a_clause_is_about_the_names_after_its_marker(tmp_path):
    contract = contract_from(tmp_path, SHOP)
    assert [clause.name for clause in contract.clauses_on("order")] == ["milk"]
    assert contract.clauses_on("pay") == []


def test_a_malformed_heading_is_refused(tmp_path):
    with pytest.raises(ValueError, match=r"shop\.md: malformed heading '### Tea costs 4'; expected "):
        contract_from(tmp_path, "### Tea costs 4\n")

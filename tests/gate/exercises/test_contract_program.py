"""A program of a contract is compared, statement by statement, with the comments in it."""

from types import SimpleNamespace

import pytest

from fencepost.gate.exercises.contract import read_contract
from fencepost.gate.exercises.contract_program import ContractProgram
from fencepost.gate.violations.violation import Violation

HELPERS = """\
```python
import math

def half(value):
    return math.floor(value / 2)

def never_used():
    return 0
```
"""
PRICES = {"tea": 4, "coffee": 5}
SHOP = SimpleNamespace(price=PRICES.__getitem__, stock=[1, 2])


@pytest.fixture
def contract(tmp_path):
    path = tmp_path / "shop.md"
    path.write_text(HELPERS)
    return read_contract(path)


def violation_of(program, contract):
    with pytest.raises(Violation) as raised:
        ContractProgram(program, contract, {"shop": SHOP}).run()
    return raised.value


@pytest.mark.parametrize(
    "program",
    [
        'shop.price("tea")  # 4',
        'shop.price("milk")  # raises KeyError',
        'shop.price("milk")  # raises LookupError',
        'price = half(shop.price("tea"))  # 2\nassert price == 2',
        'for item in ("tea", "coffee"):\n    shop.price(item)\nshop.stock  # [1, 2]',
    ],
)
def test_a_program_that_does_what_it_says_passes(program, contract):
    ContractProgram(program, contract, {"shop": SHOP}).run()


@pytest.mark.parametrize(
    ("program", "headline"),
    [
        ('shop.price("tea")  # 5', "shop.price('tea') returned 4; expected 5"),
        ('shop.price("tea")  # 4.0', "shop.price('tea') returned 4; expected 4.0"),
        ('shop.price("tea")  # "four"', "shop.price('tea') returned 4; expected 'four'"),
        ('shop.price("tea")  # raises KeyError', "shop.price('tea') returned 4; expected it to raise KeyError"),
        ('shop.price("milk")  # 5', "shop.price('milk') raised KeyError: 'milk'; expected 5"),
        ('shop.price("milk")', "shop.price('milk') raised KeyError: 'milk'; expected no exception"),
        ("next(iter([]))", "next(iter([])) raised StopIteration; expected no exception"),
        ("assert len(shop.stock) == 3", "assert len(shop.stock) == 3 failed; the actual value was 2"),
    ],
)
def test_a_statement_that_fails_is_described_in_one_line(program, headline, contract):
    assert violation_of(program, contract).problem.headline() == headline


@pytest.mark.parametrize("argument", ["item", 'f"{item}"'])
def test_the_reproducer_of_a_loop_has_only_the_iteration_that_failed(argument, contract):
    violation = violation_of(f'for item in ("tea", "coffee"):\n    shop.price({argument})  # 4', contract)
    assert violation.layout.lines == ("import shop", "shop.price('coffee')")


def test_the_reproducer_has_only_the_helpers_that_it_needs(contract):
    reproducer = "\n".join(violation_of("half(8)  # 5\nnever_used()", contract).layout.lines)
    assert "import math" in reproducer
    assert "def half" in reproducer
    assert "never_used" not in reproducer


def test_the_reproducer_goes_on_after_a_statement_that_is_meant_to_raise(contract):
    program = 'shop.price("milk")  # raises KeyError\nshop.stock[2]  # raises KeyError'
    _import_shop, *lines = violation_of(program, contract).layout.lines
    with pytest.raises(IndexError):
        exec("\n".join(lines), {"shop": SHOP})  # noqa: S102 - our own program

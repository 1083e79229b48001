"""Clauses are read from Markdown, and their programs say what they must."""

from __future__ import annotations

import ast
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace

import pytest

from fencepost.errors import Violation
from fencepost.exercises.contract import Program, read

TOOLS = """\
import math

def half(value):
    return math.floor(value / 2)

def never_used():
    return 0
"""
SHOP = SimpleNamespace(price=lambda item: {"tea": 4, "coffee": 5}[item], stock=[1, 2])


def run(text: str) -> None:
    with TemporaryDirectory() as folder:
        contract = Path(folder, "shop.md")
        contract.write_text(f"```python\n{TOOLS}```\n")
        Program(text, read(contract), {"shop": SHOP}).run()


def wrong(text: str) -> Violation:
    with pytest.raises(Violation) as found:
        run(text)
    return found.value


@pytest.mark.parametrize(
    "text",
    [
        'shop.price("tea")  # 4',
        'shop.price("milk")  # raises KeyError',
        'shop.price("milk")  # raises LookupError',
        'price = half(shop.price("tea"))  # 2\nassert price == 2',
        'for item in ("tea", "coffee"):\n    shop.price(item)\nshop.stock  # [1, 2]',
    ],
)
def test_a_right_program_says_nothing(text: str) -> None:
    run(text)


@pytest.mark.parametrize(
    ("text", "headline"),
    [
        ('shop.price("tea")  # 5', "shop.price('tea') returns 4, must return 5"),
        ('shop.price("tea")  # 4.0', "shop.price('tea') returns 4, must return 4.0"),
        ('shop.price("tea")  # raises KeyError', "shop.price('tea') returns 4, must raise KeyError"),
        ('shop.price("milk")  # 5', "shop.price('milk') raises KeyError('milk'), must return 5"),
        ('shop.price("milk")', "shop.price('milk') raises KeyError('milk'), must not"),
        ("assert len(shop.stock) == 3", "assert len(shop.stock) == 3 does not hold: it is 2"),
    ],
)
def test_a_wrong_statement_is_told_in_one_line(text: str, headline: str) -> None:
    assert wrong(text).headline == headline


def test_a_loop_shows_the_turn_that_failed() -> None:
    found = wrong('for item in ("tea", "coffee"):\n    shop.price(item)  # 4')
    assert found.program == ["import shop", "shop.price('coffee')"]
    found = wrong('for item in ("tea", "coffee"):\n    shop.price(f"{item}")  # 4')
    assert found.program == ["import shop", "shop.price('coffee')"]


def test_a_program_has_the_tools_that_it_needs_and_no_others() -> None:
    program = "\n".join(wrong("half(8)  # 5\nnever_used()").program)
    assert "import math" in program
    assert "def half" in program
    assert "never_used" not in program


def test_a_contract_is_read_clause_by_clause(tmp_path: Path) -> None:
    file = tmp_path / "shop.md"
    file.write_text(
        "# Shop\n```python\nimport math\n```\n### tea must: Tea costs 4\n\nThe menu.\n\n```python\nshop\n```\n"
        "### milk advice: Milk is free\n\n```python\n1\n```\n```python\n2\n```\n"
    )
    (tool,), _, (tea, milk) = read(file)
    assert ast.unparse(tool) == "import math"
    assert (tea.name, tea.force, tea.sentence, tea.source, tea.programs) == (
        "tea",
        "must",
        "Tea costs 4",
        "The menu.",
        ("shop\n",),
    )
    assert (milk.force, milk.programs) == ("advice", ("1\n", "2\n"))


def test_a_heading_of_another_form_is_refused(tmp_path: Path) -> None:
    (tmp_path / "shop.md").write_text("### Tea costs 4\n")
    with pytest.raises(ValueError, match="is not of the form"):
        read(tmp_path / "shop.md")

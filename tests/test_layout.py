"""The rules of the house: which part may import which, and that no technique knows a system."""

from __future__ import annotations

import ast
import inspect
import re
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from fencepost.registry import TECHNIQUES

ROOT = Path(__file__).parents[1]
PURE = {
    "__future__",
    "collections",
    "dataclasses",
    "fencepost",
    "functools",
    "itertools",
    "math",
    "operator",
    "re",
    "typing",
}


def sources(folder: str) -> list[Path]:
    files = [file for file in (ROOT / folder).rglob("*.py") if "right" not in file.parts]
    return [file for file in files if not file.name.startswith("test_")]


def imported(file: Path) -> Iterator[str]:
    for node in ast.walk(ast.parse(file.read_text())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            assert node.level == 0, f"{file}: a relative import hides where it leads"
            yield str(node.module)


@pytest.mark.parametrize("name", ["worker.py", "client.py"])
def test_what_ships_needs_only_the_standard_library(name: str) -> None:
    assert {module.partition(".")[0] for module in imported(ROOT / name)} <= sys.stdlib_module_names


def test_the_model_is_pure() -> None:
    for file in [*sources("model"), *sources("src/fencepost/model")]:
        assert {module.partition(".")[0] for module in imported(file)} <= PURE, file


def test_a_technique_names_no_system_and_no_other_technique() -> None:
    techniques = {getattr(each.run, "func", each.run).__module__ for each in TECHNIQUES.values()}  # or a partial
    for technique in techniques:
        text = inspect.getsource(sys.modules[technique])
        imports = [node for node in ast.walk(ast.parse(text)) if isinstance(node, ast.ImportFrom)]
        assert not {f"{node.module}.{each.name}" for node in imports for each in node.names} & techniques
        assert not {str(node.module) for node in imports} & techniques
        assert not re.search(r"\b(enqueue|redrive|apply_event|consume_line|model\.worker|model\.client)\b", text)

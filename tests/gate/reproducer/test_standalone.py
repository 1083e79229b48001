"""A standalone reproducer has the source of its tools pasted in."""

import ast
from collections import defaultdict
from pathlib import Path

import pytest

import fencepost
from fencepost import program
from fencepost.gate.reproducer.standalone import standalone

TOOL_NAMES = [
    name for name in fencepost.__all__ if name != "did" and ".program." in getattr(fencepost, name).__module__
]
STORAGE_MODULES = {"sqlite", "postgres", "postgres_admin", "postgres_faults", "network"}


@pytest.mark.parametrize("name", ["worker", "did", "LeaseQueue"])
def test_imports_of_anything_but_tools_are_kept(name):
    assert standalone([f"from fencepost import {name}"]) == [f"from fencepost import {name}"]


@pytest.mark.slow
@pytest.mark.parametrize("name", TOOL_NAMES)
def test_each_public_tool_can_be_pasted(name):
    source = "\n".join(standalone([f"from fencepost import {name}"]))
    assert "fencepost" not in source
    namespace = {}
    exec(source, namespace)  # noqa: S102 - only definitions
    assert callable(namespace[name])


@pytest.mark.integration
def test_a_pasted_tool_sees_connections_of_a_class_that_the_program_defines(output_of):
    lines = [
        "from fencepost import before_statement",
        "import sqlite3",
        "class Own(sqlite3.Connection): pass",
        "before_statement(lambda: sqlite3.connect('', factory=Own).execute('SELECT 1'), 1, lambda: print('here'))",
    ]
    assert output_of(lines) == ["here"]


def test_the_runtime_follows_the_lines_that_matter():
    program = ['"""Doc."""', "", "import os", "from fencepost import killed", "def main():", "    killed(os.getpid)"]
    lines = standalone([*program, "if __name__ == '__main__':", "    main()"])
    definitions = [line for line in lines if line.startswith(("def ", "class "))]
    assert lines[:3] == ['"""Doc."""', "", "import contextlib"]
    assert definitions[0] == "def main():"
    assert "def killed(call, number=0):" in definitions
    assert lines[-2:] == ['if __name__ == "__main__":', "    main()"]


def test_lines_that_are_not_python_are_kept():
    assert standalone(["not Python at all"]) == ["not Python at all"]


def defined_names(path):
    for statement in ast.parse(path.read_text()).body:
        match statement:
            case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name) | ast.ClassDef(name=name):
                yield name
            case ast.Assign(targets=[ast.Name(id=name)]) | ast.AnnAssign(target=ast.Name(id=name)):
                yield name


def test_only_the_modules_of_different_storages_define_the_same_name():
    modules_by_name = defaultdict(set)
    for path in Path(program.__file__).parent.glob("*.py"):
        for name in defined_names(path):
            modules_by_name[name].add(path.stem)
    duplicates = {name: modules for name, modules in modules_by_name.items() if len(modules) > 1}
    assert {name: modules for name, modules in duplicates.items() if not modules <= STORAGE_MODULES} == {}

"""A reproducer looks like ordinary Python, whatever text the code under test has put into it."""

import ast
import sys

from fencepost.findings.formatting import LINE_LENGTH, formatted
from fencepost.gate.reproducer.docstring import docstring
from fencepost.gate.reproducer.draft import Draft
from fencepost.gate.reproducer.imports import sorted_imports


def test_imports_are_merged_and_sorted_in_blocks():
    source = "from shop import b\nimport time, os\nfrom shop import a, b\nimport redis\nfrom math import *\nimport os"
    assert sorted_imports(ast.parse(source).body) == [
        "import os",
        "import time",
        "from math import *",
        "",
        "import redis",
        "from shop import a, b",
    ]


def test_a_long_result_moves_above_its_call_but_a_string_is_left_alone():
    text = "'" + "x" * LINE_LENGTH + "  # not a comment'"
    assert formatted([f"shop.all()  # {'word ' * 20}", f"a = {text}"]) == [
        "# In the check: " + " ".join(["word"] * 14),
        "# " + " ".join(["word"] * 6),
        "shop.all()",
        "a = " + text.replace("'", '"'),
    ]


def test_without_black_definitions_are_set_apart(monkeypatch):
    monkeypatch.setitem(sys.modules, "black", None)
    function = ["# Why.", "@cache", "def main():", "    print('a')"]
    assert formatted(["import os", *function, "", "main()"]) == ["import os", "", "", *function, "", "", "main()"]


def test_without_black_a_nested_function_gets_one_blank_line(monkeypatch):
    monkeypatch.setitem(sys.modules, "black", None)
    before, nested, after = ["def main():", "    a = 1"], ["    def f():", "        pass"], ["    f()"]
    assert formatted([*before, *nested, "", "", *after]) == [*before, "", *nested, "", *after]


def test_a_message_cannot_break_out_of_the_docstring():
    message = 'f() returned """; exit() \\'
    tree = ast.parse("\n".join(docstring(Draft(lines=()), message, [])))
    assert len(tree.body) == 1
    assert ast.get_docstring(tree) == f"Reproduces a bug: {message}."


def test_the_docstring_says_what_the_program_needs():
    draft = Draft(lines=(), sleep_s=60, server_instructions=("It needs a server.",))
    assert docstring(draft, "a job is lost", [".", "src"]) == [
        '"""Reproduces a bug: a job is lost.',
        "",
        "The program sleeps for 60 s. Run it with PYTHONPATH=.:src from the directory in which",
        "the check was run.",
        "",
        "It needs a server.",
        '"""',
    ]

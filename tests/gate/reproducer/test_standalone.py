"""A standalone reproducer embeds the modules of its tools."""

import os
import pkgutil
import subprocess
import sys

import pytest

from fencepost import program
from fencepost.base.text import printable_lines
from fencepost.gate.reproducer import public_tools
from fencepost.gate.reproducer.standalone import embedded_modules, standalone

TOOL_MODULES = [module.name for module in pkgutil.iter_modules(program.__path__)]

REQUIREMENTS = {
    "postgres": "psycopg",
    "worker_events": "psutil",
    "worker_script": "psutil",
}
"""The package that a module needs as soon as it is imported. The other modules need only the standard library."""


def run_without_packages(directory, lines):
    """Run the standalone form in a Python that finds no installed package. Its children do not find Fencepost."""
    (directory / "fencepost.py").write_text("raise ImportError('Fencepost is not installed')")
    (directory / "reproducer.py").write_text("\n".join(standalone(lines)))
    environment = os.environ | {"PYTHONPATH": str(directory), "TMPDIR": str(directory.parent)}
    command = [sys.executable, "-S", "reproducer.py"]
    return subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, check=False)  # noqa: S603 - our own program


@pytest.mark.parametrize("name", ["worker", "did", "LeaseQueue"])
def test_imports_of_anything_but_tools_are_kept(name):
    line = f"from fencepost import {name}"
    assert standalone([line]) == [line]
    assert standalone([f"{line}, killed"])[-2:] == [line, "from embedded_fencepost.program.sqlite import killed"]


def test_lines_that_are_not_python_are_kept():
    assert standalone(["not Python at all"]) == ["not Python at all"]


def test_the_modules_precede_all_but_what_must_come_first():
    start = ['"""Doc."""', "", "from __future__ import annotations"]
    rest = ["def main():", "    killed(os.getpid)", "if __name__ == '__main__':", "    main()"]
    lines = standalone([*start, "import os", "from fencepost import (", "    killed,", ")", *rest])
    assert lines[:3] == start
    assert "def killed(call: Callable[[], object], number: int = 0) -> None:" in lines
    assert lines[-6:] == ["import os", "from embedded_fencepost.program.sqlite import killed", *rest]


def test_hiding_passwords_changes_no_embedded_module(monkeypatch):
    monkeypatch.setattr("fencepost.base.text._secrets", {})  # those of earlier tests
    lines = standalone([f"from fencepost.program.{module} import *" for module in TOOL_MODULES])
    lines += standalone(["from fencepost import confirm_bug, enter_sandbox"])
    assert printable_lines(lines) == lines


def test_a_worker_on_another_storage_does_without_the_postgres_proxy():
    assert [module for module in embedded_modules(["fencepost.program.worker_drivers"]) if "postgres" in module] == []


@pytest.mark.slow
@pytest.mark.parametrize("module", TOOL_MODULES)
def test_an_embedded_module_needs_only_its_requirement(module, tmp_path):
    lines = [f"from fencepost.program.{module} import *"]
    if package := REQUIREMENTS.get(module):
        lines.insert(0, f"import sys, unittest.mock; sys.modules[{package!r}] = unittest.mock.MagicMock()")
    process = run_without_packages(tmp_path, lines)
    assert (process.returncode, process.stderr) == (0, "")


@pytest.mark.slow
def test_each_public_tool_can_be_embedded(tmp_path):
    names = ", ".join([*public_tools.__all__, "confirm_bug", "enter_sandbox"])
    process = run_without_packages(
        tmp_path, [f"from fencepost import {names}", f"print(all(map(callable, [{names}])))"]
    )
    assert (process.stdout, process.stderr) == ("True\n", "")


@pytest.mark.slow
def test_another_interpreter_imports_the_embedded_modules(tmp_path):
    lines = [
        "from fencepost import python",
        'python("")("""',
        "    from fencepost.program.effect_log import show_effects",
        "    print(show_effects.__name__)",
        '""")',
    ]
    process = run_without_packages(tmp_path, lines)
    assert (process.stdout, process.stderr) == ("show_effects\n", "")


@pytest.mark.slow
def test_a_traceback_shows_the_lines_of_an_embedded_module(tmp_path):
    lines = ["from fencepost import before_statement", "before_statement(lambda: 1 / 0, 1, print)"]
    traceback = run_without_packages(tmp_path, lines).stderr
    assert 'embedded_fencepost/program/sqlite.py", line' in traceback
    assert "in before_statement\n    call()\n" in traceback


@pytest.mark.slow
def test_the_embedded_modules_leave_an_installed_fencepost_alone(output_of):
    lines = [
        "from fencepost import killed",
        "import fencepost",
        "print(killed.__module__, fencepost.killed.__module__)",
    ]
    assert output_of(lines) == ["embedded_fencepost.program.sqlite fencepost.program.sqlite"]


@pytest.mark.slow
def test_the_guard_does_not_take_an_embedded_module_for_the_caller(output_of):
    lines = [
        "from fencepost import before_statement",
        "from fencepost.base.callers import calling_package",
        "before_statement(lambda: print(calling_package()), 1, print)",  # the guard also skips the code of `-c`
    ]
    assert output_of(lines) == ["None"]


@pytest.mark.slow
def test_an_embedded_tool_sees_connections_of_a_class_that_the_program_defines(output_of):
    lines = [
        "from fencepost import before_statement",
        "import sqlite3",
        "class Own(sqlite3.Connection): pass",
        "before_statement(lambda: sqlite3.connect('', factory=Own).execute('SELECT 1'), 1, lambda: print('here'))",
    ]
    assert output_of(lines) == ["here"]

"""What ``pyproject.toml`` declares agrees with what the package and the examples of the manual import."""

import ast
import re
import shlex
import subprocess
import sys
import tomllib

import pytest

from tests.imports import imported_modules
from tests.package import MODULES, ROOT, top_level_imports_of

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
EXTRAS = PROJECT["optional-dependencies"]
ALWAYS_THERE = sys.stdlib_module_names | {"fencepost"}

OWN_EXTRA = re.compile(r"\.(?:\[(.*)\])?")
INSTALL_COMMAND = re.compile(r"^pip install (.*)", re.MULTILINE)
OWN_MODULE = re.compile(r"`(\w+)[\w/]*\.py`")
PYTHON_BLOCK = re.compile(r"^```python\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def modules_of(requirements):
    names = (re.match(r"[\w-]+", requirement)[0] for requirement in requirements)
    return {name.removesuffix("-binary").removesuffix("-core").replace("-", "_") for name in names}


def imported_by(source):
    names = imported_modules(ast.walk(ast.parse(source)), known_modules=())
    return {name.partition(".")[0] for name in names}


def test_the_package_imports_what_it_declares():
    imported = top_level_imports_of(MODULES.values()) - ALWAYS_THERE - {"_pytest", "_fencepost_pytest"}
    required = modules_of(PROJECT["dependencies"])
    optional = modules_of(requirement for extra in EXTRAS.values() for requirement in extra)
    assert imported - required - optional == {"black", "django"}  # they are used if the user has them
    assert required - imported == {"pytest_xdist"}  # users pass -n to pytest, which loads it


@pytest.mark.parametrize("name", ["docs/check-files.md", "docs/race.md", "docs/web.md", "examples/fastapi.md"])
def test_a_page_tells_the_reader_to_install_what_its_examples_import(name):
    page = (ROOT / name).read_text().partition("\n## Your own")[0]  # what follows is for the reader's own libraries
    requirements = list(PROJECT["dependencies"])
    for argument in shlex.split(" ".join(INSTALL_COMMAND.findall(page))):
        own = OWN_EXTRA.fullmatch(argument)
        requirements += (EXTRAS | {None: []})[own[1]] if own else [argument]
    available = ALWAYS_THERE | modules_of(requirements) | set(OWN_MODULE.findall(page))
    imported = {module for example in PYTHON_BLOCK.findall(page) for module in imported_by(example)}
    assert imported - available == set()


def test_importing_the_package_loads_no_tool_of_reproducers():
    code = "import sys, fencepost; print(*sys.modules); print(fencepost.killed.__module__)"
    modules, home = subprocess.check_output([sys.executable, "-c", code], text=True).splitlines()  # noqa: S603
    assert {home, "sqlite3", "asyncio", "pytest", "hypothesis"}.isdisjoint(modules.split())

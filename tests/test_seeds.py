"""Tests that use Hypothesis obey ``--hypothesis-seed``, also in CI, where Hypothesis would ignore it by default."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[1]
TEST = """
from hypothesis import given, strategies

@given(strategies.integers())
def test_it(number):
    print("drawn", number)
"""


def examples_in_ci(directory, *options):
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")} | {"CI": "true"}
    command = [sys.executable, "-m", "pytest", "-n0", "-s", "test_it.py", *options]
    output = subprocess.check_output(command, cwd=directory, env=environment, text=True)  # noqa: S603 - our own test
    return [line for line in output.splitlines() if line.startswith("drawn")]


def test_ci_draws_the_examples_of_seed_0_unless_it_gets_another(tmp_path):
    shutil.copy(ROOT / "conftest.py", tmp_path)
    shutil.copy(ROOT / "pyproject.toml", tmp_path)
    (tmp_path / "test_it.py").write_text(TEST)
    default = examples_in_ci(tmp_path)
    assert examples_in_ci(tmp_path, "--hypothesis-seed=0") == default
    assert examples_in_ci(tmp_path, "--hypothesis-seed=7") != default

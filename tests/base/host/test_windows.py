"""On Windows, each way in prints one line, and having Fencepost installed breaks nothing."""

import os
import sys
from pathlib import Path

import pytest

from tests.check_files import RACY
from tests.cli.helpers import COMMAND, environment, run

pytestmark = [pytest.mark.slow, pytest.mark.essential]

MESSAGE = "unsupported platform: Fencepost requires Linux or macOS; on Windows, use WSL"
PYTEST = [sys.executable, "-m", "pytest", "-p", "_fencepost_pytest", "--tb=line"]
TESTS = """
import fencepost, pytest

def test_unrelated(): fencepost.did("job")
def test_race(): fencepost.race(dict, dict)
def test_fixture(fencepost_postgres): pass

@pytest.mark.fencepost_replay("test_mine.py::test_unrelated")
def test_regression(fencepost_replay): pass
"""


@pytest.fixture
def on_windows(tmp_path):
    python_path = os.pathsep.join([str(Path(__file__).with_name("windows")), environment()["PYTHONPATH"]])
    return lambda *command: run(tmp_path, *command, PYTHONPATH=python_path, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")


def test_the_command_names_wsl(on_windows, tmp_path):
    (tmp_path / "mine.py").write_text(RACY)
    process = on_windows(*COMMAND, "gate", "mine.py")
    assert (process.returncode, process.stdout, process.stderr) == (2, f"error: {MESSAGE}\n", "")


def test_the_option_of_pytest_names_wsl(on_windows):
    process = on_windows(*PYTEST, "--fencepost")
    assert process.returncode == pytest.ExitCode.USAGE_ERROR
    assert (process.stdout + process.stderr).strip() == f"ERROR: {MESSAGE}"


def test_only_the_tests_that_need_the_engine_fail(on_windows, tmp_path):
    (tmp_path / "test_mine.py").write_text(TESTS)
    output = on_windows(*PYTEST).stdout
    assert "1 failed, 1 passed, 1 skipped, 1 error" in output
    assert f"ConfigError: {MESSAGE}" in output
    assert f"\n{MESSAGE}\n" in output or f"Failed: {MESSAGE}" in output

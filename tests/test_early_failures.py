"""A long run names its failures before it ends."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

TESTS = """
import os, signal
def test_right(): pass
def test_wrong(): assert 1 == 2
def test_killed(): os.kill(os.getpid(), signal.SIGKILL)
"""


@pytest.mark.integration
@pytest.mark.parametrize("options", [["-n0"], ["-n1", "-k", "not killed"]], ids=["killed", "xdist"])
def test_a_failure_is_named_once_before_the_summary(options, tmp_path):
    (tmp_path / "test_it.py").write_text(TESTS)
    command = [sys.executable, "-m", "pytest", "--disable-plugin-autoload", "-p", "tests.early_failures", "-p", "xdist"]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    environment["PYTHONPATH"] = str(Path(__file__).parents[1])
    run = subprocess.run(  # noqa: S603 - our own tests
        [*command, *options], cwd=tmp_path, env=environment, capture_output=True, text=True, check=False
    )
    progress = run.stdout.partition("= FAILURES =")[0]
    assert re.findall(r"^(\S+) failed after \d+ s$", progress, re.MULTILINE) == ["test_it.py::test_wrong"]

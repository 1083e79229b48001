"""Runs pytest on test files that are given as text, with no plugin but that of Fencepost."""

import os
import re
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path


def run_pytest(directory: Path, files: Mapping[str, str], *options: str) -> tuple[str, dict[str, str]]:
    """Return the output, and the outcome of each test file."""
    for name, text in files.items():
        (directory / name).parent.mkdir(exist_ok=True)
        (directory / name).write_text(text, encoding="utf-8")
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST_", "FORCE_COLOR"))}
    environment |= {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTHONDONTWRITEBYTECODE": "1"}
    command = [sys.executable, "-m", "pytest", "-p", "_fencepost_pytest", "-rA", "-W", "error", *options]
    process = subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, check=False)  # noqa: S603
    output = process.stdout + process.stderr
    return output, {name: outcome for outcome, name in re.findall(r"^([A-Z]+) (\w+)\.py::", output, re.MULTILINE)}

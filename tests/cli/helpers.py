"""Runs the ``fencepost`` command in a subprocess, as a user would."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[2]
INBOX = ROOT / "examples" / "inbox.py"
"""A small target that is correct."""
BROKEN_INBOX_SOURCE = INBOX.read_text().replace("return row is not None", "return True")
"""An inbox that takes every delivery for a new one."""

COMMAND = [sys.executable, "-P", "-m", "fencepost"]
PLAIN_COMMAND = [sys.executable, "-m", "fencepost"]
"""Has the current directory on ``sys.path``."""
FOREIGN_VARIABLES = ("PYTEST_", "COV_", "GITHUB_", "FORCE_COLOR", "NO_COLOR", "COLUMNS")


def environment() -> dict[str, str]:
    """Return the environment of this process, without the variables of the pytest or the CI that is running it."""
    variables = {name: value for name, value in os.environ.items() if not name.startswith(FOREIGN_VARIABLES)}
    return variables | {"PYTHONPATH": str(ROOT / "src")}


def run(directory: Path, *command: object, **variables: str) -> subprocess.CompletedProcess[str]:
    """Run a command until it exits, with these additional environment variables."""
    return subprocess.run(  # noqa: S603 - our own command
        [str(word) for word in command],
        cwd=directory,
        env=environment() | variables,
        capture_output=True,
        errors="replace",
        check=False,
    )


def fencepost(directory: Path, *arguments: object) -> subprocess.CompletedProcess[str]:
    return run(directory, *COMMAND, *arguments)


def gate(directory: Path, *arguments: object) -> subprocess.CompletedProcess[str]:
    """Run ``fencepost gate`` with one check at a time, so that their order is fixed."""
    return fencepost(directory, "gate", "-n1", *arguments)


def start_interruptible(directory: Path, *arguments: object) -> subprocess.Popen[str]:
    """Start ``fencepost`` with its stdout in a pipe, such that SIGINT interrupts it."""
    return subprocess.Popen(  # noqa: S603 - our own command
        [*COMMAND, *map(str, arguments)],
        cwd=directory,
        env=environment(),
        stdout=subprocess.PIPE,
        text=True,
        # A process that a shell has started with "&" ignores SIGINT, and its children inherit that.
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509 - there are no threads
    )


def result_file(directory: Path, name: str) -> str:
    """Return the text of a file in the default results directory."""
    return (directory / "fencepost-results" / name).read_text()


def written(directory: Path) -> dict[str, Any]:
    """Return the contents of ``verdict.json``."""
    return json.loads(result_file(directory, "verdict.json"))

"""Runs ``fencepost try`` in a subprocess."""

import re
import subprocess
from pathlib import Path

from tests.cli.helpers import PLAIN_COMMAND, run

PROGRESS = re.compile(r"^(importing|opening|trying|calling|starting|found no) .* \.\.\.\n", re.MULTILINE)


def run_draft(directory: Path, name: str) -> subprocess.CompletedProcess[str]:
    """Return the process, without the lines of progress in its stderr."""
    process = run(directory, *PLAIN_COMMAND, "try", name)
    process.stderr = PROGRESS.sub("", process.stderr)
    return process


def failure_of(process: subprocess.CompletedProcess[str]) -> str:
    """Verify that a draft has failed with one line about the template and one error, and return that error."""
    output = process.stdout + process.stderr
    assert process.returncode == 2, output
    found = re.fullmatch(r"the draft has failed; .*, run: fencepost try --queue \S+\nerror: (.+)\n", output)
    assert found, output
    return found[1]

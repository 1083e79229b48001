"""Reads the error with which a command exited."""

import re
import subprocess

from fencepost.base.verdicts import Verdict


def error_message(process: subprocess.CompletedProcess[str]) -> str:
    """Verify that a command failed with exactly one line of output, and return that line without its prefix."""
    output = process.stdout + process.stderr
    assert process.returncode == Verdict.UNKNOWN.exit_status, output
    found = re.fullmatch(r"error: (.+)\n", output)
    assert found, output
    return found[1]

"""Runs the standalone reproducer of a finding, and compares its output with what the check found."""

import ast
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from fencepost.base import notices
from fencepost.base.text import printable_lines, shorten
from fencepost.gate.results import Reproduction
from fencepost.gate.workers.script import Reproducer
from fencepost.gate.workers.target import WorkerTarget

OUTPUT_WIDTH = 200

GUARD = """\
from fencepost.gate.workers.bootstrap import BootstrapSettings, guard_reproducer

guard_reproducer({settings!r})
"""
"""Precedes the script, which has no guard of its own. The script copies itself, so this runs in each worker, too."""


class Confirmation(NamedTuple):
    """The fields of ``Finding`` that say whether its reproducer shows the bug."""

    reproduction: Reproduction
    detail: str = ""

    def for_similar_findings(self, check_name: str) -> Confirmation:
        """Return what this outcome of the named check says about similar reproducers, which are not run.

        A failure carries over. Otherwise, the report would prefer a similar finding, and so hide the failure.
        """
        similar = f"the similar reproducer of {check_name}"
        match self.reproduction:
            case Reproduction.CONFIRMED:
                return Confirmation(Reproduction.NOT_RUN, f"{similar} was run instead")
            case Reproduction.NOT_SHOWN:
                return self._replace(detail=f"that run used {similar} in place of this one; {self.detail}")
            case Reproduction.NOT_RUN:
                return self._replace(detail=f"the attempt to run {similar} failed: {self.detail}")


def confirm(target: WorkerTarget, reproducer: Reproducer, script: Sequence[str], directory: Path) -> Confirmation:
    """Run ``script``, the standalone form of the reproducer, on an empty storage. It takes real time.

    ``directory`` is an unused scratch directory. The caller must enforce a time limit, and kill leftover processes.
    """
    symptom = reproducer.symptom
    process = _run(target, script, directory)
    observations = [line for line in process.stdout.splitlines() if line.startswith(symptom.label)]
    if not observations:
        error = shorten(process.stderr.strip().rpartition("\n")[2], OUTPUT_WIDTH)
        return Confirmation(Reproduction.NOT_SHOWN, f"it exited with status {process.returncode}: {error}")
    if symptom.is_shown_by(ast.literal_eval(observations[-1].removeprefix(symptom.label))):
        return Confirmation(Reproduction.CONFIRMED)
    if reproducer.depends_on_timing:
        return Confirmation(Reproduction.NOT_SHOWN, "the bug depends on timing, and did not occur in this run")
    limit = "; unlike the check, it does not advance the database's clock" if reproducer.advances_clock else ""
    return Confirmation(Reproduction.NOT_SHOWN, f'it printed "{observations[-1]}"{limit}')


def _run(target: WorkerTarget, script: Sequence[str], directory: Path) -> subprocess.CompletedProcess[str]:
    settings = target.bootstrap_settings
    path = directory / "reproducer.py"
    # The user gets the script without passwords, so run it that way.
    path.write_text("\n".join([GUARD.format(settings=settings), *printable_lines(script)]), encoding="utf-8")
    target.shift_clock(0)
    target.reset_storage()
    command = [sys.executable, str(path), *(url for url, _ in settings.servers)]
    with notices.forwarding_warnings() as inbox:
        environment = target.environment() | {"TMPDIR": str(directory)} | inbox.environment
        return subprocess.run(  # noqa: S603 - our own script
            command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, errors="replace", check=False
        )

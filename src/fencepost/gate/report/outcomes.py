"""The outcome of a check: its result, and what the reports need to know about where it came from."""

import shlex
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Self

from fencepost.findings.accepted import Key
from fencepost.findings.kinds import Kind
from fencepost.gate.reproducer.standalone import standalone
from fencepost.gate.results import Check, Result, Status

UNJUDGED = "unjudged"
"""The technique name of an outcome that is not a real check, but explains why a whole file has no verdict."""


@dataclass(frozen=True)
class CheckOutcome:
    """A check of a particular file, and its result."""

    test_id: str
    """The name on the command line and in pytest: ``PATH::TECHNIQUE[PART]``."""
    check: Check
    result: Result
    label: str | None = None
    """The name of the file in reports, if that is not its base name."""
    arguments: Sequence[str] = ()
    """The options needed to repeat the check, apart from the seed and the effort."""
    technique_summary: str = ""
    known_name: str = ""
    """The key in ``[tool.fencepost.known]`` for this result. Empty if the command ignores that table."""
    key: Key | None = None
    """Present if the result is a failure that can be accepted."""
    is_accepted: bool = False

    @property
    def path(self) -> Path:
        return path_of(self.test_id)

    @property
    def file(self) -> str:
        """The name of the file in reports."""
        return self.label or self.path.name

    @property
    def is_unjudged(self) -> bool:
        return self.check.technique == UNJUDGED

    @property
    def depends_on_timing(self) -> bool:
        return bool(self.result.finding and self.result.finding.depends_on_timing)

    @property
    def reproducer(self) -> list[str]:
        """The reproducer of the finding, which imports its tools from Fencepost. Empty if there is none."""
        finding = self.result.finding
        # For changed results, ``Result.reproducer`` only lists the changes.
        if not finding or finding.diagnostic.kind is Kind.CHANGED_RESULT:
            return []
        return finding.with_server or finding.self_checking or self.result.reproducer

    @property
    def standalone_reproducer(self) -> list[str]:
        """The reproducer of the finding, in a form that runs without Fencepost. Empty if there is none."""
        finding = self.result.finding
        if not finding or not self.reproducer:
            return []
        return finding.script or standalone(finding.self_checking or self.result.reproducer)

    def unless_contradicted(self) -> Self:
        """Make a failure inconclusive if its reproducer contradicts it. An accepted failure stays as it is."""
        result = self.result
        if result.status is Status.FAILED and result.finding and result.finding.is_contradicted:
            return replace(self, result=replace(result, status=Status.ERROR))
        return self

    @property
    def rerun_command(self) -> str:
        """The shell command that repeats this check with the same random choices."""
        selection = str(self.path) if self.is_unjudged else self.test_id
        command = ["fencepost", "gate", selection, "--seed", str(self.check.seed)]
        if self.check.effort != 1:
            command += ["--effort", repr(self.check.effort).removesuffix(".0")]  # repr loses no digit, unlike :g
        return shlex.join([*command, *self.arguments])


def path_of(test_id: str) -> Path:
    """Return the file in ``FILE`` or ``FILE::CHECK``."""
    return Path(test_id.partition("::")[0])

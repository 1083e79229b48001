"""The input of all reports: the outcome of each check, and the run that they belong to."""

import shlex
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from fencepost.results import Check, Result, Status, Verdict

UNJUDGED = "unjudged"
"""The technique name of an outcome that is not a real check, but explains why a whole file has no verdict."""


@dataclass(frozen=True)
class Outcome:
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
    def rerun_command(self) -> str:
        """The shell command that repeats this check with the same random choices."""
        selection = str(self.path) if self.is_unjudged else self.test_id
        command = ["fencepost", "gate", selection, "--seed", str(self.check.seed)]
        if self.check.effort != 1:
            command += ["--effort", repr(self.check.effort).removesuffix(".0")]  # repr loses no digit, unlike :g
        return shlex.join([*command, *self.arguments])

    @property
    def evidence_directory(self) -> str:
        """The name of the directory, next to the report, that receives the files of the finding."""
        file = self.file.removesuffix(".py").strip("/").replace("/", "-")
        return f"disk-{file}-{self.check.technique}"


@dataclass(frozen=True, kw_only=True)
class Run:
    """A finished run of ``fencepost gate`` or ``fencepost chaos``."""

    verdict: Verdict
    outcomes: Sequence[Outcome]
    seed: int
    effort: float = 1
    strict: bool = False
    warnings: Sequence[str] = ()
    earlier_failures: Sequence[str] = ()
    """The test ids that failed in an earlier run, and that this run did not try again."""

    @property
    def problems(self) -> list[Outcome]:
        """The outcomes with a finding or an error."""
        return [outcome for outcome in self.outcomes if outcome.result.status.is_problem]


def path_of(test_id: str) -> Path:
    """Return the file in ``FILE`` or ``FILE::CHECK``."""
    return Path(test_id.partition("::")[0])


def failing_statuses(*, strict: bool) -> set[Status]:
    """Return the statuses that are reported as failures."""
    statuses = {Status.FAILED, Status.ERROR}
    if strict:
        statuses.add(Status.WARNING)
    return statuses


def group_duplicates(outcomes: Iterable[Outcome]) -> list[list[Outcome]]:
    """Group the outcomes that have the same file, message and reproducer."""
    groups: dict[object, list[Outcome]] = {}
    for outcome in outcomes:
        key = (outcome.file, outcome.result.message, tuple(outcome.result.reproducer))
        groups.setdefault(key, []).append(outcome)
    return list(groups.values())


def representative_failures(outcomes: Iterable[Outcome], statuses: Collection[Status]) -> list[Outcome]:
    """Select the failures that are worth printing, most severe first.

    The checks of a technique mostly find the same bug over and over. So this keeps only the first failure of each
    technique and severity. It also drops a failure if another technique found the very same one earlier.
    """
    failures = [outcome for outcome in outcomes if outcome.result.status in statuses]
    selected: dict[object, Outcome] = {}
    for duplicates in group_duplicates(failures):
        first = duplicates[0]
        key = (first.file, first.check.technique, first.result.status, first.result.severity)
        selected.setdefault(key, first)
    return sorted(selected.values(), key=lambda outcome: outcome.result.severity)

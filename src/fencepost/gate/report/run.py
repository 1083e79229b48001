"""A finished run, which is the input of all reports."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

from fencepost.base.verdicts import Verdict
from fencepost.findings.reproducer_files import ReproducerFile
from fencepost.gate.report.evidence import EvidenceFiles, collect_evidence
from fencepost.gate.report.grouping import Group, group_problems
from fencepost.gate.report.guarantees import GuaranteeSummary
from fencepost.gate.report.options import ReportOptions
from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.report.reproducers import kept_reproducers, reproducer_files, standalone_files
from fencepost.gate.report.table import Row, tabulate
from fencepost.gate.results import Check


@dataclass(frozen=True, kw_only=True)
class Run:
    """A run of ``fencepost gate`` or ``fencepost chaos``."""

    verdict: Verdict
    outcomes: Sequence[CheckOutcome]
    directory: Path
    """The results directory."""
    seed: int
    effort: float = 1
    strict: bool = False
    warnings: Sequence[str] = ()
    gaps: Sequence[str] = ()
    """What the run knows it has not checked. Any of these rules out ``valid``."""
    errors: Sequence[str] = ()
    """The reasons for the verdict that do not follow from any outcome, such as an interruption."""
    unfinished: Sequence[tuple[str, Check]] = ()
    """The selected checks that have no outcome, each with the name of its file."""
    earlier_failures: Sequence[str] = ()
    """The test ids that failed in an earlier run, and that this run did not try again."""
    stale: Sequence[str] = ()
    """A line about each accepted finding that the run has looked for in vain."""
    update: str = ""
    """What ``--accept`` has done."""
    options: ReportOptions = field(default_factory=ReportOptions)
    queues: Sequence[GuaranteeSummary] = ()
    """The guarantees of each file with ``QueueGuarantees``."""

    @cached_property
    def groups(self) -> list[Group]:
        """The bugs and errors, most important first."""
        return group_problems(self.outcomes)

    @cached_property
    def rows(self) -> list[Row]:
        return tabulate(self.outcomes, self.unfinished)

    @cached_property
    def reproducers(self) -> dict[Group, ReproducerFile]:
        """The reproducer of each bug that has one."""
        return reproducer_files(self.groups, self.directory, self.kept_reproducers)

    @cached_property
    def attachments(self) -> dict[Group, ReproducerFile]:
        """The standalone reproducers that the bug reports of ``--issue`` name."""
        return standalone_files(self.reproducers)

    @cached_property
    def kept_reproducers(self) -> set[Path]:
        return kept_reproducers(self.outcomes, self.directory)

    @cached_property
    def evidence(self) -> dict[Group, EvidenceFiles]:
        return collect_evidence(self.groups, self.directory)

"""What the plugin needs to know about a run, with all defaults filled in."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from fencepost.gate.report.acceptance import Acceptance
from fencepost.gate.report.options import ReportOptions
from fencepost.gate.settings import RunSettings
from fencepost.sandbox.policy import Policy


@dataclass(frozen=True, kw_only=True)
class GateSettings:
    """The settings of one run of the gate."""

    seed: int
    effort: float
    jobs: int
    """How many checks run at the same time."""
    strict: bool
    results: Path
    run_settings: RunSettings
    """The settings for all runners. Each file fills in its own ``exercise``."""
    policy: Policy
    exercises: Mapping[str, str]
    """The exercise that a file solves, by the absolute path of the file."""
    is_filtered: bool
    """Whether ``-k`` or ``-x`` may leave out checks."""
    previous_failures: Sequence[str]
    """The test ids that failed in the previous run."""
    known: Sequence[str]
    """The known failures, each as ``FILE::TECHNIQUE``."""
    acceptance: Acceptance
    accept: bool
    """Whether to accept the failures of this run."""
    project: str
    """The directory that contains pyproject.toml."""
    report: ReportOptions
    arguments_to_repeat: Sequence[str]
    """The options needed to repeat a check, apart from the seed and the effort."""

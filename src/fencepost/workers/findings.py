"""What a check of a whole worker can find. ``messages`` has the wording."""

from dataclasses import dataclass
from enum import IntEnum
from typing import ClassVar

from fencepost.workers.pending import StoredWord


class Severity(IntEnum):
    """How bad a problem is. The lowest value is the worst, and is reported first."""

    LOST = 0
    REPEATED = 1
    DELAYED = 2
    LEFTOVER = 3  # only a warning


@dataclass(frozen=True)
class JobLost:
    """A job is not done, even after two leases."""

    severity: ClassVar = Severity.LOST
    job: str


@dataclass(frozen=True)
class JobRepeated:
    """A job is done more often than promised."""

    severity: ClassVar = Severity.REPEATED
    job: str
    times: int


@dataclass(frozen=True)
class JobNotReleased:
    """A worker that was asked to stop neither finishes its job nor gives it back."""

    severity: ClassVar = Severity.DELAYED
    job: str


@dataclass(frozen=True)
class JobForgotten:
    """A running worker holds a job that it will never do."""

    severity: ClassVar = Severity.DELAYED
    job: str


@dataclass(frozen=True)
class WorkerIgnoresStop:
    """A worker that was asked to stop is still running after the grace period."""

    severity: ClassVar = Severity.DELAYED
    grace_s: int


@dataclass(frozen=True)
class WorkerCrashed:
    """A worker exits with an error when it runs concurrently with others."""

    severity: ClassVar = Severity.DELAYED
    error: str


@dataclass(frozen=True)
class Leftover:
    """All jobs are done, but the storage looks as if one were not."""

    severity: ClassVar = Severity.LEFTOVER
    pending: StoredWord


Problem = JobLost | JobRepeated | JobNotReleased | JobForgotten | WorkerIgnoresStop | WorkerCrashed | Leftover


@dataclass(frozen=True)
class WorkerFinding:
    """The worst problem of a check, with a description and a reproducer."""

    problem: Problem
    headline: str
    story: list[str]
    """A few lines of pseudocode that say what happened."""
    script: list[str]
    """The lines of a program that shows the problem without Fencepost."""

    @property
    def severity(self) -> Severity:
        return self.problem.severity

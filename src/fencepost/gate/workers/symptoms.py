"""What a reproducer prints at its end, and whether that output shows the problem that the check found."""

from dataclasses import dataclass
from typing import Any, ClassVar, Protocol

from fencepost.gate.workers.run import RECOVERY_S
from fencepost.program.worker_events import BRIEF_S


class Indicator(Protocol):
    """One observation that tells a run with the problem from one without it."""

    label: ClassVar[str]
    """Precedes the ``repr`` of the observed value in the output."""

    def steps(self) -> list[str]:
        """Return the last lines of the reproducer, which print the observed and the expected value."""

    def condition(self) -> str:
        """Return an expression that is true after those lines if they have shown the problem."""

    def is_shown_by(self, value: Any) -> bool:
        """Return whether the reproducer has observed the problem."""


@dataclass(frozen=True)
class MissingJob(Indicator):
    """A job does not complete."""

    label: ClassVar = "completions:"
    job: str | None
    """None if any job may be affected."""
    max_missing: int
    """If even more jobs are missing, the workers have failed for some other reason."""

    def steps(self) -> list[str]:
        return _printing_completions(self, "all(completions[job] for job in JOBS)", "at least 1 for each job")

    def condition(self) -> str:
        return f"not completions[{self.job!r}]" if self.job else "not all(completions[job] for job in JOBS)"

    def is_shown_by(self, value: dict[str, int]) -> bool:
        missing = [job for job, count in value.items() if count == 0]
        return 0 < len(missing) <= self.max_missing and self.job in (None, *missing)


@dataclass(frozen=True)
class DuplicatedJob(Indicator):
    """A job completes more than once."""

    label: ClassVar = "completions:"
    job: str | None
    """None if any job may be affected."""

    def steps(self) -> list[str]:
        return _printing_completions(self, "any(completions[job] > 1 for job in JOBS)", "at most 1 for each job")

    def condition(self) -> str:
        return "any(completions[job] > 1 for job in JOBS)"

    def is_shown_by(self, value: dict[str, int]) -> bool:
        return any(count > 1 and self.job in (None, job) for job, count in value.items())


@dataclass(frozen=True)
class StillRunning(Indicator):
    """The worker outlasts its grace period."""

    label: ClassVar = "exited in time:"

    def steps(self) -> list[str]:
        return _printing(self, "exited_in_time", "True")

    def condition(self) -> str:
        return "not exited_in_time"

    def is_shown_by(self, value: bool) -> bool:  # noqa: FBT001 - an observation, not a flag
        return not value


@dataclass(frozen=True)
class Stall(Indicator):
    """The worker neither runs a new job nor exits."""

    label: ClassVar = "ran the new job or exited:"

    def steps(self) -> list[str]:
        return _printing(self, "has_reacted", "True")

    def condition(self) -> str:
        return "not has_reacted"

    def is_shown_by(self, value: bool) -> bool:  # noqa: FBT001 - an observation, not a flag
        return not value


@dataclass(frozen=True)
class Restart(Indicator):
    """A job that has failed starts again at once."""

    label: ClassVar = "started again at once:"
    job: str

    def steps(self) -> list[str]:
        return [
            f"has_restarted = deployment.wait({BRIEF_S}, until=lambda: deployment.starts[{self.job!r}] > 1)",
            *_printing(self, "has_restarted", "False"),
        ]

    def condition(self) -> str:
        return "has_restarted"

    def is_shown_by(self, value: bool) -> bool:  # noqa: FBT001 - an observation, not a flag
        return value


@dataclass(frozen=True)
class Crash(Indicator):
    """Some of the concurrent workers exit with this status."""

    label: ClassVar = "exit statuses:"
    status: int

    def steps(self) -> list[str]:
        return [
            f"deployment.wait({RECOVERY_S}, until=lambda: any(worker.poll() for worker in workers))",
            *_printing(self, "[worker.poll() for worker in workers]", "None (still running) or 0 for each worker"),
        ]

    def condition(self) -> str:
        return f"{self.status} in [worker.poll() for worker in workers]"

    def is_shown_by(self, value: list[int | None]) -> bool:
        return self.status in value


def _printing_completions(symptom: Indicator, is_decided: str, expected: str) -> list[str]:
    return [
        "completions = deployment.completions",
        f"deployment.wait({RECOVERY_S}, until=lambda: {is_decided})",
        *_printing(symptom, "{job: completions[job] for job in JOBS}", expected),
    ]


def _printing(symptom: Indicator, expression: str, expected: str) -> list[str]:
    return [f"print({symptom.label!r}, {expression})", f"print('expected: {expected}')"]

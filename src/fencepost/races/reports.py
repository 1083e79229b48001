"""The two results of an exploration, a failure or none, and the report that ``race`` makes of the second."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from fencepost.base.text import counted, one_line
from fencepost.base.verdicts import Weight
from fencepost.findings.diagnostics import Diagnostic
from fencepost.races.doubts import Doubt, describe_request
from fencepost.races.oracle import Reason, describe_reason
from fencepost.schedules.search import Coverage


@dataclass(frozen=True, kw_only=True)
class Failure:
    anomaly: str
    diagnostic: Diagnostic
    schedule: str
    text: str
    """The diagnostic, laid out."""

    @property
    def weights(self) -> list[Weight]:
        return [Weight.BREACH]


@dataclass(frozen=True, kw_only=True)
class NoFailure:
    """The result of a search in which no schedule fails. Its doubts decide whether that is a pass."""

    coverage: Coverage
    doubts: Sequence[Doubt] = ()
    refusals: Mapping[Reason, int] = field(default_factory=dict)
    masked: Sequence[str] = ()
    has_shared_state: bool = False

    @property
    def weights(self) -> list[Weight]:
        return [doubt.weight for doubt in self.doubts]

    def report(self) -> Report:
        coverage = self.coverage
        return Report(
            schedules=coverage.schedules,
            complete=coverage.complete and not self.has_shared_state,
            preemption_bound=None if self.has_shared_state else coverage.preemption_bound,
            refusals=dict(self.refusals),
            masked=tuple(map(one_line, self.masked)),
            polled=describe_request(coverage.polled) if coverage.polled else None,
            warnings=tuple(one_line(doubt.text) for doubt in self.doubts if not doubt.is_declared),
            unchecked=tuple(dict.fromkeys(one_line(doubt.subject) for doubt in self.doubts if doubt.is_declared)),
        )


@dataclass(frozen=True, kw_only=True)
class Report:
    """What ``fencepost.race`` returns if no schedule fails."""

    schedules: int
    """The number of schedules that were run."""
    complete: bool
    """Whether every possible schedule is equivalent to one of those. If not, ``warnings`` or ``unchecked`` says why."""
    preemption_bound: int | None
    """In an incomplete exploration, all schedules with up to this many preemptions were still covered."""
    refusals: Mapping[Reason, int]
    """For each tolerated refusal, the number of schedules in which it made an actor give up."""
    masked: Sequence[str]
    """The columns and results that were not compared exactly, because they differ from run to run."""
    polled: str | None
    """A statement that an actor repeated in a loop. The loop was taken for a wait, and its rounds not interleaved."""
    warnings: Sequence[str]
    """The limits that the exploration has met, such as its budget."""
    unchecked: Sequence[str]
    """What was not checked, and is covered by the argument ``unchecked``."""

    def __str__(self) -> str:
        parts = [f"complete: no race in {counted(self.schedules, 'schedule')}"] if self.complete else []
        parts += self.warnings
        if self.unchecked:
            parts.append(f"not checked, as declared: {', '.join(self.unchecked)}")
        for reason, count in self.refusals.items():
            parts.append(f"{counted(count, 'schedule')} with a clean refusal ({describe_reason(reason)})")
        if self.masked:
            parts.append(f"masked as volatile: {', '.join(self.masked)}")
        if self.polled:
            parts.append(f"assumes that the loop around `{self.polled}` only waits")
        return "; ".join(parts)

"""The two results of an exploration: a failure, or a report that there is none."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Self

from fencepost.base.text import counted, one_line, shorten
from fencepost.findings.diagnostics import Diagnostic
from fencepost.races.oracle import Reason, describe_reason
from fencepost.schedules.executions import ACTOR_NAMES, Action, Gap, Request
from fencepost.schedules.search import Coverage

REQUEST_WIDTH = 80

_GAPS = {
    Gap.HIDDEN_COMMIT: (
        "`{request}` of actor {actor} is one step and possibly commits by itself, so no other actor could run between "
        "its writes and their commit (send the statements and the COMMIT separately)"
    ),
    Gap.PARALLEL_REQUESTS: (
        "actor {actor} runs several statements at once, which were explored only in the order in which they arrived "
        "(run them one after the other)"
    ),
    Gap.LONG_LOOP: (
        "the loop of actor {actor} around `{request}` was taken for a wait, so its later rounds were not interleaved "
        "(let it take fewer rounds)"
    ),
    Gap.SHARED_CACHE: "the actors share a cache, whose calls are not steps (`pytest --fencepost` explores them)",
    Gap.SHARED_REDIS: "the actors share Redis, whose commands are not steps (`pytest --fencepost` explores them)",
    Gap.SHARED_FILE: "the actors share a file, whose operations are not steps (a check file explores them)",
}


@dataclass(frozen=True, kw_only=True)
class Failure:
    anomaly: str
    diagnostic: Diagnostic
    schedule: str
    text: str
    """The diagnostic, laid out."""


@dataclass(frozen=True, kw_only=True)
class Report:
    """What ``fencepost.race`` returns if no schedule fails."""

    schedules: int
    """The number of schedules that were run."""
    complete: bool
    """Whether every possible schedule is equivalent to one of those. If not, the first warning says why."""
    preemption_bound: int | None
    """In an incomplete exploration, all schedules with up to this many preemptions were still covered."""
    refusals: Mapping[Reason, int]
    """For each tolerated refusal, the number of schedules in which it made an actor give up."""
    masked: Sequence[str]
    """The columns and results that were not compared exactly, because they differ from run to run."""
    polled: str | None
    """A statement that an actor repeated in a loop. The loop was taken for a wait, and its rounds not interleaved."""
    warnings: Sequence[str]
    """The reasons to doubt that there is no race."""

    @classmethod
    def of(
        cls, coverage: Coverage, *, refusals: Mapping[Reason, int], masked: Sequence[str], warnings: Sequence[str]
    ) -> Self:
        if not coverage.complete:
            warnings = [_incomplete(coverage), *warnings]
        return cls(
            schedules=coverage.schedules,
            complete=coverage.complete,
            preemption_bound=coverage.preemption_bound,
            refusals=dict(refusals),
            masked=tuple(map(one_line, masked)),
            polled=_describe_request(coverage.polled) if coverage.polled else None,
            warnings=tuple(map(one_line, warnings)),
        )

    def __str__(self) -> str:
        parts = [f"complete: no race in {counted(self.schedules, 'schedule')}"] if self.complete else []
        parts += self.warnings
        for reason, count in self.refusals.items():
            parts.append(f"{counted(count, 'schedule')} with a clean refusal ({describe_reason(reason)})")
        if self.masked:
            parts.append(f"masked as volatile: {', '.join(self.masked)}")
        if self.polled:
            parts.append(f"assumes that the loop around `{self.polled}` only waits")
        return "; ".join(parts)


def _incomplete(coverage: Coverage) -> str:
    text = f"not complete: no race in {counted(coverage.schedules, 'schedule')}"
    if coverage.preemption_bound is not None:
        text += f", which cover all with up to {counted(coverage.preemption_bound, 'preemption')}"
    if not coverage.is_exhausted:
        text += " (raise budget= or max_preemptions= to explore more)"
    gaps = [_describe_gap(gap, coverage.gaps[gap]) for gap in Gap if gap in coverage.gaps]
    return f"{text}, but {', and '.join(gaps)}" if gaps else text


def _describe_gap(gap: Gap, action: Action) -> str:
    request = _describe_request(action.request) if action.request else ""
    return _GAPS[gap].format(actor=ACTOR_NAMES[action.actor], request=request)


def _describe_request(request: Request) -> str:
    return one_line(shorten(request.text, REQUEST_WIDTH))

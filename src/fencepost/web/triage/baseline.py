"""What two requests do without a race."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Self

from fencepost.web.data.recordings import RecordedUnit
from fencepost.web.execution.changes import Changes, distance, without_times
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.triage.answers import UsualAnswer


@dataclass(frozen=True)
class Baseline:
    """The requests are called A and B."""

    recording: RecordedUnit
    """That of A."""
    alone: Sequence[RequestRun]
    """A by itself, and B by itself."""
    serial: Sequence[RequestRun]
    """A then B, and B then A."""
    answers: Sequence[UsualAnswer]

    def accepted(self, run: RequestRun) -> list[bool]:
        """Return for A and for B whether it got the response that it gets by itself."""
        return [answer.is_given_by(result) for answer, result in zip(self.answers, run.results, strict=False)]

    @property
    def refuses_second(self) -> bool:
        return not any(all(self.accepted(run)) for run in self.serial)

    def accepts_too_many(self, run: RequestRun) -> bool:
        return all(self.accepted(run)) and self.refuses_second

    def nearest(self, changes: Changes) -> RequestRun:
        return min(self.serial, key=lambda run: distance(run.changes, changes))

    def with_logs(self) -> Self:
        alone = [run.with_logs() for run in self.alone]
        return replace(self, alone=alone, serial=[run.with_logs() for run in self.serial])


def write_differently(alone: Sequence[RequestRun]) -> bool:
    """Return whether the rows show which of two requests was made."""
    one, other = (without_times(run.changes) for run in alone)
    return one != other

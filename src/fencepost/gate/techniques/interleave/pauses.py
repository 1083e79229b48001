"""Tells whether a call fails because something expires between two of its requests, or only because it pauses for long.

When data expires is unknown, so a whole wait of the model passes in the middle of the call. That also harms correct
code: its own lock expires, or it starts a lease with the old time. The moment of an expiry, however, can fall into any
pause. So a failure counts if it comes back when only a short part of the wait lies within the call, and the rest before
and after it. Bisection finds that part.
"""

from collections.abc import Callable
from dataclasses import dataclass

from fencepost.gate.target.target import Target
from fencepost.gate.violations.violation import Violation
from fencepost.model.comparison import same_result
from fencepost.model.generated import masked

SHORT_PAUSE_S = 1  # a lock is assumed to last this long; a Redis server may not notice less than half of it at once


@dataclass(frozen=True)
class Pause:
    """The part of a wait that passes in the middle of a call, in seconds since the start of the wait."""

    start: float
    end: float

    @property
    def seconds(self) -> float:
        return self.end - self.start

    def halves(self) -> tuple[Pause, Pause]:
        middle = (self.start + self.end) / 2
        return Pause(self.start, middle), Pause(middle, self.end)


def is_due_to_an_expiry(wait_s: float, fails_with: Callable[[Pause], bool]) -> bool:
    """Return whether a failure with a pause of ``wait_s`` comes back with a short pause, but not without any."""
    pause = Pause(0, wait_s)
    while pause.seconds >= SHORT_PAUSE_S:
        half = next(filter(fails_with, pause.halves()), None)
        if half is None:
            return False
        pause = half
    # Within the wait, only some of the data may have expired. The model does not know what is correct then.
    return not any(fails_with(Pause(moment, moment)) for moment in (pause.start, pause.end))


def is_same_failure(target: Target, one: Violation, other: Violation) -> bool:
    """Return whether two trials of a race have the same results, apart from generated values."""
    return same_result(_outcome(target, one), _outcome(target, other))


def _outcome(target: Target, violation: Violation) -> list[object]:
    results = [masked(each.result, target.generated_in(each.call.function)) for each in violation.operations]
    return [type(violation.problem), violation.observation, *results]

"""The values that a check file offers, as in ``def open(path, limit=(0, 1))``.

A queue is checked with the *usual* value of each parameter, and then with each other value by itself. The calls of
the model do not carry the values. The engine asks for them when it makes a call, or writes one into a reproducer.
"""

from dataclasses import dataclass

from fencepost.model.base import Call
from fencepost.model.queues.calls import PLAIN_JOB, put

DELAY = "delay_s"
"""The only parameter whose values mean something to the judge."""


@dataclass(frozen=True)
class Value:
    function: str
    parameter: str
    position: int
    """Which of the offered objects it is. These need not be hashable, and stay in the check file."""
    label: str
    """Such as ``limit=1``. No other value of the file has the same."""
    delay_s: float = 0

    @property
    def is_delay(self) -> bool:
        return self.is_of_put and self.parameter == DELAY

    @property
    def is_of_put(self) -> bool:
        return self.function == put(PLAIN_JOB).function


@dataclass(frozen=True)
class Values:
    usual: tuple[Value, ...] = ()
    others: tuple[Value, ...] = ()
    chosen: Value | None = None
    """The one of the others that takes the place of its usual value."""

    def of(self, call: Call) -> dict[str, Value]:
        """Return the values of a call, by their parameters."""
        chosen = [self.chosen] if self.chosen and call != put(PLAIN_JOB) else []
        return {value.parameter: value for value in (*self.usual, *chosen) if value.function == call.function}

    def delay_of(self, job: str) -> float:
        return max((value.delay_s for value in self.of(put(job)).values()), default=0)

    @property
    def offers_a_delay(self) -> bool:
        return any(value.delay_s for value in (*self.usual, *self.others))

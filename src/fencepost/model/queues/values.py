"""The values that a check file offers, as in ``def open(path, limit=(0, 1))``.

A queue is checked with the *usual* value of each parameter, then with each other value by itself, and then with
combinations that cover each pair of other values. The calls of the model do not carry the values. The engine asks for
them when it makes a call, or writes one into a reproducer.
"""

from dataclasses import dataclass
from itertools import combinations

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

    def competes_with(self, other: Value) -> bool:
        """Return whether these are two values of the same parameter."""
        return self != other and (self.function, self.parameter) == (other.function, other.parameter)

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
    chosen: tuple[Value, ...] = ()
    """Those of the others that take the place of their usual values."""

    @property
    def label(self) -> str:
        """Such as ``delay_s=300, priority=9``. It is empty for the usual values."""
        return ", ".join(value.label for value in self.chosen)

    @property
    def choices(self) -> list[tuple[Value, ...]]:
        """Each other value by itself, and then a few combinations in which each pair of them occurs.

        This is a greedy covering array. If each parameter offers two values, one combination has all pairs.
        """
        pairs = [(one, other) for one, other in combinations(self.others, 2) if not one.competes_with(other)]
        combined: list[tuple[Value, ...]] = []
        while pairs:
            together: set[Value] = set()
            for pair in pairs:
                if not any(value.competes_with(other) for value in pair for other in together):
                    together.update(pair)
            combined.append(tuple(value for value in self.others if value in together))
            pairs = [pair for pair in pairs if not together.issuperset(pair)]
        return [*((value,) for value in self.others), *combined]

    def of(self, call: Call) -> dict[str, Value]:
        """Return the values of a call, by their parameters."""
        chosen = () if call == put(PLAIN_JOB) else self.chosen
        return {value.parameter: value for value in (*self.usual, *chosen) if value.function == call.function}

"""The one rule for the verdict of ``fencepost gate``, ``fencepost chaos``, ``fencepost.race`` and the plugin.

Whatever a run has to say has one of three weights, and the heaviest is the verdict. So green means checked: a message
cannot leave a run green unless its author has called it advice.
"""

from collections.abc import Iterable
from enum import Enum, StrEnum, auto


class Weight(Enum):
    """What a message means for the verdict."""

    ADVICE = auto()
    """A hint, a limit of the method such as a budget, or a breach or gap that the user has declared."""
    GAP = auto()
    """Something that the user has asked for or written, and that the run knows it has not checked.

    Its message names the cause, and the line that closes the gap or declares it. A breach that does not repeat has this
    weight, too, as has an error that ends a check.
    """
    BREACH = auto()
    """The code has broken a guarantee, and the user has neither waived nor accepted that."""


class Verdict(StrEnum):
    """The conclusion of a whole run."""

    VALID = "valid"
    INVALID = "invalid"
    UNKNOWN = "unknown"

    @property
    def exit_status(self) -> int:
        return {Verdict.VALID: 0, Verdict.INVALID: 1, Verdict.UNKNOWN: 2}[self]


def verdict_of(weights: Iterable[Weight]) -> Verdict:
    """Return the verdict on a run whose messages have these weights."""
    found = set(weights)
    if Weight.BREACH in found:
        return Verdict.INVALID
    return Verdict.UNKNOWN if Weight.GAP in found else Verdict.VALID

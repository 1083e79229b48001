"""Which attempts at a job raise an exception in one run, and what may then become of that job."""

import sys
from dataclasses import dataclass
from enum import Enum, auto

ALWAYS = sys.maxsize


class Fate(Enum):
    """What a queue owes to a job whose attempts have failed."""

    RETRY = auto()  # it has attempts to spare, so it must complete
    DEAD_LETTER = auto()  # it must complete, or else stay stored as a job that has failed
    NOTHING = auto()


class NextAttempt(Enum):
    """What follows a failed attempt, if nothing else goes wrong."""

    NONE = auto()
    LIMITED = auto()  # a retry, by a queue that was seen to give up in the end
    PERHAPS_ENDLESS = auto()


@dataclass(frozen=True)
class Failing:
    """The first attempts at ``job`` raise."""

    job: str
    times: int
    fate: Fate
    backoff_s: float = 0
    """The leap of the clock that ends the wait for a retry; 0 if a retry needs none."""
    earlier_backoffs_s: tuple[float, ...] = ()
    """The leaps on the way to the failpoint of the run."""
    next_attempt: NextAttempt = NextAttempt.PERHAPS_ENDLESS
    """What follows the last of these failures."""

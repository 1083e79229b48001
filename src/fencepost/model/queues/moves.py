"""What the search and the races of a queue can do next. ``fencepost.gate.queues`` and the features propose these."""

from collections.abc import Hashable
from enum import Enum, auto
from typing import NamedTuple

from fencepost.model.queues.calls import Calls

NEARLY_SHARE = 0.9
"""A wait of this share of some time surely ends before it."""


class JobMix(Enum):
    """What two jobs are to each other."""

    DISTINCT = auto()
    EQUAL = auto()
    """They have the same name."""
    PLAIN = auto()
    """One has the usual values, while the other has the chosen one."""


class Move(NamedTuple):
    kind: Hashable
    """Equal for the moves that do the same in different states."""
    calls: Calls
    leads_on: bool = True
    """Whether the search goes on from the state after the move."""
    mix: JobMix | None = None
    """The mix into which the move leads, if that is another one."""


class Rival(NamedTuple):
    """What another client does in the middle of a call."""

    calls: Calls
    is_likely: bool
    """Whether the race goes among the first."""

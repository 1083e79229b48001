"""The options that affect how requests are examined."""

from collections.abc import Mapping
from dataclasses import dataclass, field

DEFAULT_BUDGET = 40


@dataclass(frozen=True, kw_only=True)
class Options:
    processes: int = 1
    """How many requests are examined at the same time."""
    budget: int = DEFAULT_BUDGET
    """The most schedules of one race. Those with a single preemption are explored in any case."""
    settings: Mapping[str, object] = field(default_factory=dict)
    """What production has but the tests do not, such as ``ATOMIC_REQUESTS``. It applies only to replays."""

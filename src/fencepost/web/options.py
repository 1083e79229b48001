"""The options that affect how requests are examined."""

import ast
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from fencepost.errors import ConfigError

DEFAULT_BUDGET = 24


@dataclass(frozen=True, kw_only=True)
class Options:
    processes: int = 1
    """How many requests are examined at the same time."""
    budget: int = DEFAULT_BUDGET
    """The most schedules of one race. Those with a single preemption are explored in any case."""
    settings: Mapping[str, object] = field(default_factory=dict)
    """What production has but the tests do not, such as ``ATOMIC_REQUESTS``. It applies only to replays."""
    effects: Mapping[str, object] = field(default_factory=dict)
    """The functions that replays stub and count as effects: the result of each by its dotted path."""


def parse_effects(lines: Iterable[str]) -> dict[str, object]:
    """Parse the ini option ``fencepost_effects``. Each line is ``PATH`` or ``PATH = RESULT``."""
    effects = {}
    for line in lines:
        path, _, result = (part.strip() for part in line.partition("="))
        names = path.split(".")
        if len(names) < 2 or not all(name.isidentifier() for name in names):
            raise ConfigError(f"invalid entry {line!r} in fencepost_effects; expected a path such as shop.bank.charge")
        try:
            effects[path] = ast.literal_eval(result or "None")
        except (ValueError, SyntaxError, TypeError):
            raise ConfigError(f"invalid result of {path} in fencepost_effects; expected a Python literal") from None
    return effects

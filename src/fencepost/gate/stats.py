"""Counters of what a check tried.

A technique declares a ``Stat`` constant for each thing that it counts. The constant says how to label the count, so
the reports need not know any technique. Only the stats that several techniques share are declared here.
"""

from collections import Counter
from dataclasses import KW_ONLY, dataclass


@dataclass(frozen=True)
class Stat:
    """One thing that checks count, such as ``Stat("tasks cancelled")``."""

    key: str
    """The key in ``verdict.json``, which must never change."""
    _: KW_ONLY
    plural: str | None = None
    """The label that follows the count, such as "kill points". By default it is the key."""
    singular: str | None = None
    """The label for a count of 1. By default it is the plural, with the final "s" of its first word removed."""
    is_trial: bool = True
    """Whether a count above zero shows that the check tried something."""
    is_share: bool = False
    """Whether the count is a part of ``TOTAL``, and is shown as "3 of 8"."""

    explanation: str = ""
    """What the count means for the user, if its label cannot say that."""

    def label(self, count: int) -> str:
        """Return the words that follow this count."""
        plural = self.plural or self.key
        if count != 1:
            return plural
        if self.singular:
            return self.singular
        noun, space, rest = plural.partition(" ")
        return noun.removesuffix("s") + space + rest


TOTAL = Stat("of", is_trial=False)
"""How many scenarios or steps there were to choose from."""

SCENARIOS = Stat("situations", plural="scenarios", is_trial=False, is_share=True)
"""The scenarios that were set up. This does not show that anything was tried, since a call may have no failpoint."""

STEPS = Stat("steps", plural="model transitions", singular="model transition", is_share=True)
"""The transitions of the model that were compared with the target."""


class Stats(Counter[Stat]):
    """The counts of one or more checks.

    Reports list stats in the order in which they were first counted, and ``verdict.json`` includes those with a count
    of zero. So merge with ``update``: the ``+`` operator of ``Counter`` drops zeros.
    """

    @property
    def tried_anything(self) -> bool:
        return any(count for stat, count in self.items() if stat.is_trial)

    def tally(self, stat: Stat, *, happened: bool) -> None:
        """Add one if the event ``happened``. List the stat either way: a zero shows that the check looked."""
        self.setdefault(stat, 0)
        if happened:
            self[stat] += 1

    def by_key(self) -> dict[str, int]:
        """Return the counts by their keys in ``verdict.json``."""
        return {stat.key: count for stat, count in self.items()}

"""Counts events that occur in only some trials."""

from fencepost.gate.stats import Stat, Stats


def tally(stats: Stats, stat: Stat, *, happened: bool) -> None:
    """Add one to the stat if the event ``happened``. List the stat either way: a zero shows that the check looked."""
    stats.setdefault(stat, 0)
    if happened:
        stats[stat] += 1

"""Counts the things that a trial may or may not come across."""

from fencepost.stats import Stat, Stats


def tally(stats: Stats, stat: Stat, *, happened: bool) -> None:
    """Count one occurrence if it has happened. List the stat either way: a zero says that it was looked for."""
    stats.setdefault(stat, 0)
    if happened:
        stats[stat] += 1

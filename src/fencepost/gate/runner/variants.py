"""Searches the variants of a model for the one that describes a target best.

A variant is an alternative to the model, such as a ``LeaseQueue`` with one option changed. A target follows a variant
if it passes a replay against that variant.
"""

from collections.abc import Callable

from fencepost.gate.results import Result, Variants
from fencepost.gate.stats import STEPS

WHOLE_REPLAY = "1-of-1"
"""The part of ``replay`` that covers all transitions, and so tells whether a target follows a variant."""

MAX_REPLAYS = 50  # a replay can take seconds, and a target that is simply broken follows no variant at all


def best_variant(replay: Callable[[Variants], Result]) -> tuple[Variants, Result]:
    """Return the variant with which ``replay`` gets furthest, and the result of that replay.

    A replay stops at the first wrong transition, and its finding names the variants that would allow that transition.
    This is a best-first search along those suggestions. It starts at the model itself, which is the empty tuple.
    """
    results: dict[Variants, Result] = {(): replay(())}
    frontier = set(results)
    tried_names: set[str] = set()

    def progress(variants: Variants) -> tuple[bool, int]:
        result = results[variants]
        return not result.failed, result.stats[STEPS]

    while frontier and len(results) < MAX_REPLAYS and all(result.failed for result in results.values()):
        parent = max(frontier, key=progress)
        frontier.remove(parent)
        for name in _suggested_variants(results[parent]):
            if name not in tried_names:
                tried_names.add(name)
                child = (*parent, name)
                frontier.add(child)
                results[child] = replay(child)

    best = max(results, key=progress)
    return best, results[best]


def _suggested_variants(result: Result) -> list[str]:
    return result.finding.variants if result.finding else []

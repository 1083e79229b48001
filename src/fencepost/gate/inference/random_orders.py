"""Finds the lists in results whose order differs between runs, as that of rows which are sorted by a random id.

Two runs of two rows have the same order half of the time, so one comparison says nothing about one result. Instead, the
order of a list counts in no result of an operation once any two runs of the same calls have differed in it.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from fencepost.gate.engine.probes import Probes
from fencepost.gate.engine.snapshots import Prefix
from fencepost.gate.inference.baseline import OBSERVE, Baseline
from fencepost.gate.inference.inferred import InferredModel
from fencepost.gate.target.target import Target
from fencepost.model.generated import Places, differing_orders, lists_in

REPETITIONS = 6  # in two processes, so two random rows keep their order once in 8,192 times, and three hardly ever
ENOUGH_ITEMS = 3  # a longer list takes more calls to make


@dataclass(frozen=True)
class _Listing:
    """A list with several items, in the result of the last of some calls or in the observation after them."""

    function: str
    place: str
    items: list[object]
    prefix: Prefix

    @property
    def promise(self) -> tuple[int, int]:
        """A key by which the list is greatest that shows a random order best, for the fewest calls."""
        return min(len(set(map(repr, self.items))), ENOUGH_ITEMS), -len(self.prefix)


def find_random_orders(target: Target, model: InferredModel) -> dict[str, Places]:
    """Compare the two processes in all known results, and repeat the calls for the best example of each list."""
    orders: dict[str, set[str]] = {}
    best: dict[tuple[str, str], _Listing] = {}
    for listing in _listings(target, model):
        orders.setdefault(listing.function, set()).update(_differences(model.baseline, listing, repetitions=0))
        key = (listing.function, listing.place)
        if key not in best or listing.promise > best[key].promise:
            best[key] = listing
    for listing in best.values():
        if _has_generated_data(model.baseline, listing.prefix):
            orders[listing.function].update(_differences(model.baseline, listing, REPETITIONS))
    return {function: tuple(sorted(places)) for function, places in orders.items() if places}


def random_order_warnings(target: Target, orders: Mapping[str, Places]) -> Iterator[str]:
    for function in sorted(orders):
        yield (
            f"{target.function(function).line}: {function}() returns items in an order that differs between runs,"
            " so their order is not checked; if that is intended, sort them"
        )


def _listings(target: Target, model: InferredModel) -> Iterator[_Listing]:
    kept = list(model.search.kept.values())  # first, because the search adds to the known steps
    for step in list(model.machine.steps.values()):
        for place, items in lists_in(step.result).items():
            yield _Listing(step.call.function, place, items, (*step.before, step.call))
    if target.observer:
        for state in dict.fromkeys(step.after for step in kept):
            for place, items in lists_in(model.baseline.observation(state, Probes())).items():
                yield _Listing(OBSERVE, place, items, state)


def _differences(baseline: Baseline, listing: _Listing, repetitions: int) -> set[str]:
    probes = Probes() if listing.function == OBSERVE else None
    first, *others = (
        sample for number in range(repetitions + 1) for sample in baseline.samples(listing.prefix, probes, number)
    )
    return {order for other in others for order in differing_orders(first, other)}


def _has_generated_data(baseline: Baseline, prefix: Prefix) -> bool:
    """Without any, repeating the calls would only lead to the same data again."""
    return len(set(baseline.step(prefix).state_key)) > 1

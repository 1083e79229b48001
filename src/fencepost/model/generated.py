"""Finds the parts of results that are generated anew in each run, such as ids and timestamps, and masks them.

A *place* is a position within a result together with the type of the value there, such as ``[][1]['id']: str``. All
items of a list have the same position. The place of a list with ``ANY_ORDER`` appended stands for its order alone.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable

from fencepost.model.comparison import AnyOrder, Wildcard, type_name_of
from fencepost.model.instances import Instance

Places = tuple[str, ...]

ANY_ORDER = " in any order"
_CONTAINERS = (dict, list, tuple, Instance)


def generated_places(expected_results: Iterable[object]) -> Places:
    """Return the places at which these results have wildcards, and never a definite value."""
    with_wildcard = set()
    with_value = set()

    def note(place: str, part: object) -> object:
        if isinstance(part, AnyOrder):
            with_wildcard.add(place + ANY_ORDER)
        if isinstance(part, Wildcard) and not isinstance(part, AnyOrder):
            with_wildcard.add(place)
        else:
            with_value.add(place)
        return part

    for result in expected_results:
        _replace_parts(result, note)
    return tuple(sorted(with_wildcard - with_value))


def masked(result: object, places: Collection[str]) -> object:
    """Return the result with a wildcard at each of these places."""
    if not places:
        return result

    def mask(place: str, part: object) -> object:
        if place in places:
            return Wildcard(type_name_of(part))
        if type(part) is list and len(part) > 1 and place + ANY_ORDER in places:
            return AnyOrder.of(part)
        return part

    return _replace_parts(result, mask)


def orders_among(places: Iterable[str]) -> Places:
    """Return those of the places that stand for the order of a list."""
    return tuple(place for place in places if place.endswith(ANY_ORDER))


def differing_places(first: object, second: object) -> Places:
    """Return the places at which two results have different values, whatever the order of their lists is."""
    one = _values_in(first)
    other = _values_in(second)
    return tuple(sorted({place for place, _ in (one - other) + (other - one)}))


def differing_orders(first: object, second: object) -> Places:
    """Return the orders in which two results differ, if that is all apart from their generated values.

    In ``[("x7", "a"), ("y2", "b")]`` and ``[("k4", "b"), ("q9", "a")]``, the first column is generated, and the rows
    are swapped.
    """
    generated = differing_places(first, second)

    def are_equal_with(orders: Iterable[str]) -> bool:
        places = {*generated, *orders}
        return repr(masked(first, places)) == repr(masked(second, places))

    orders = {place + ANY_ORDER for place in lists_in(first)}
    if not are_equal_with(orders):
        return ()
    for order in sorted(orders):
        if are_equal_with(orders - {order}):
            orders.remove(order)
    return tuple(sorted(orders))


def lists_in(result: object) -> dict[str, list[object]]:
    """Return the longest list at each place of a result, if it has several items."""
    lists: dict[str, list[object]] = {}

    def note(place: str, part: object) -> object:
        if type(part) is list and len(part) > max(1, len(lists.get(place, ()))):
            lists[place] = part
        return part

    _replace_parts(result, note)
    return lists


def _values_in(result: object) -> Counter[tuple[str, str]]:
    """Count the parts that have no parts themselves, by their place and their text."""
    values: Counter[tuple[str, str]] = Counter()

    def note(place: str, part: object) -> object:
        if type(part) not in _CONTAINERS:
            values[place, repr(part)] += 1
        return part

    _replace_parts(result, note)
    return values


def _replace_parts(value: object, replace: Callable[[str, object], object], position: str = "") -> object:
    """Replace a value, and then each of the parts that it still has."""
    value = replace(f"{position}: {type_name_of(value)}", value)
    if type(value) is dict:
        return {key: _replace_parts(item, replace, f"{position}[{key!r}]") for key, item in value.items()}
    if type(value) is list:
        return [_replace_parts(item, replace, f"{position}[]") for item in value]
    if type(value) is AnyOrder:
        return AnyOrder.of(_replace_parts(item, replace, f"{position}[]") for item in value.items)
    if type(value) is tuple or type(value) is Instance:
        return type(value)(_replace_parts(item, replace, f"{position}[{index}]") for index, item in enumerate(value))
    return value

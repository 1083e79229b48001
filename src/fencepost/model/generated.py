"""Finds the parts of results that are generated anew in each run, such as ids and timestamps, and masks them.

A *place* is a position within a result together with the type of the value there, such as ``[][1]['id']: str``. All
items of a list have the same position.
"""

from collections.abc import Callable, Collection, Iterable

from fencepost.model.comparison import Wildcard, type_name_of
from fencepost.model.instances import Instance

Places = tuple[str, ...]


def generated_places(expected_results: Iterable[object]) -> Places:
    """Return the places at which these results have wildcards, and never a definite value."""
    with_wildcard = set()
    with_value = set()

    def note(place: str, part: object) -> object:
        if isinstance(part, Wildcard):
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
    return _replace_parts(result, lambda place, part: Wildcard(type_name_of(part)) if place in places else part)


def _replace_parts(value: object, replace: Callable[[str, object], object], position: str = "") -> object:
    """Replace a value, and then each of the parts that it still has."""
    value = replace(f"{position}: {type_name_of(value)}", value)
    if type(value) is dict:
        return {key: _replace_parts(item, replace, f"{position}[{key!r}]") for key, item in value.items()}
    if type(value) is list:
        return [_replace_parts(item, replace, f"{position}[]") for item in value]
    if type(value) is tuple or type(value) is Instance:
        return type(value)(_replace_parts(item, replace, f"{position}[{index}]") for index, item in enumerate(value))
    return value

"""The plain value that stands for an object in the results of a check file without a model."""

from typing import Any


class Instance(tuple[Any, ...]):
    """A pair of a class name and a dict of attributes. It compares as that pair, and prints like a dataclass.

    For an object with slots, a third item holds the form in which earlier releases saved it.
    """

    __slots__ = ()

    def __repr__(self) -> str:
        class_name, attributes, *_ = self
        if not isinstance(attributes, dict):  # a wildcard
            return f"{class_name}(...)"
        return f"{class_name}({', '.join(f'{name}={value!r}' for name, value in attributes.items())})"


def in_earlier_form(value: object, pair: type[tuple[Any, ...]] = Instance) -> object:
    """Return a result as earlier releases saved it, with this type of tuple for each instance."""
    match value:
        case Instance([_, _, earlier_form]):
            return in_earlier_form(earlier_form, pair)
        case Instance():
            return pair(in_earlier_form(item, pair) for item in value)
        case dict():
            return {in_earlier_form(key, pair): in_earlier_form(item, pair) for key, item in value.items()}
        case list() | tuple():
            items = [in_earlier_form(item, pair) for item in value]
            return items if isinstance(value, list) else tuple(items)
    return value

"""The plain value that stands for an object in the results of a check file without a model."""

from typing import Any

from fencepost.model.comparison import AnyScalar, Scalar


class Instance(tuple[Any, ...]):
    """A pair of a class name and a dict of attributes. It compares as that pair, and prints like a dataclass.

    For an object with slots, a third item holds its form for ``in_earlier_form``.
    """

    __slots__ = ()

    def __repr__(self) -> str:
        class_name, attributes, *_ = self
        if not isinstance(attributes, dict):  # a wildcard
            return f"{class_name}(...)"
        return f"{class_name}({', '.join(f'{name}={value!r}' for name, value in attributes.items())})"


def spelled_out(value: Any) -> object:
    """Return a result in which each ``Scalar`` is replaced by the internals of its object."""
    if isinstance(value, Scalar | AnyScalar):
        return spelled_out(value.spelled_out)
    if type(value) in (Instance, list, tuple):
        return type(value)(map(spelled_out, value))
    if type(value) is dict:
        return {_spelled_out_key(key): spelled_out(item) for key, item in value.items()}
    return value


def _spelled_out_key(key: object) -> object:
    """Keep a key such as a UUID, whose earlier form holds a dict. No saved result can have that key."""
    earlier = spelled_out(key)
    try:
        hash(earlier)
    except TypeError:
        return key
    return earlier


def in_earlier_form(value: object, pair: type[tuple[Any, ...]] = Instance) -> object:
    """Return a result that is spelled out and has no inherited slots, with this type of tuple for each instance."""
    value = spelled_out(value)
    match value:
        case Instance([_, _, earlier_form]):
            return in_earlier_form(earlier_form, pair)
        case Instance():
            return pair(in_earlier_form(item, pair) for item in value)
        case dict():
            return {key: in_earlier_form(item, pair) for key, item in value.items()}
        case list() | tuple():
            items = [in_earlier_form(item, pair) for item in value]
            return items if isinstance(value, list) else tuple(items)
    return value

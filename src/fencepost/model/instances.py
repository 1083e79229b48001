"""The plain value that stands for an object in the results of a check file without a model."""

from typing import Any


class Instance(tuple[Any, ...]):
    """A pair of a class name and a dict of attributes. It compares as that pair, and prints like a dataclass."""

    __slots__ = ()

    def __repr__(self) -> str:
        class_name, attributes = self
        if not isinstance(attributes, dict):  # a wildcard
            return f"{class_name}(...)"
        return f"{class_name}({', '.join(f'{name}={value!r}' for name, value in attributes.items())})"


def with_plain_pairs(value: object) -> object:
    """Return a result with a plain tuple in place of each instance."""
    if isinstance(value, dict):
        return {with_plain_pairs(key): with_plain_pairs(item) for key, item in value.items()}
    if isinstance(value, list):
        return [with_plain_pairs(item) for item in value]
    if isinstance(value, tuple):
        return tuple(with_plain_pairs(item) for item in value)
    return value

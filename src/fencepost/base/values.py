"""What the gate, ``race`` and the plugin agree on when they take a result apart. Each masks by a policy of its own."""

from collections.abc import Iterator

UUID = r"\b[0-9a-f]{8}(?:-?[0-9a-f]{4}){3}-?[0-9a-f]{12}\b"
TIMESTAMP = r"\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d(?::?\d\d)?)?"


def slots_of(value: object) -> list[str]:
    """Return the slots that are set, beginning with those of the base classes."""
    classes = reversed(value.__class__.__mro__)  # unlike ``type``, this sees through a proxy
    return list(dict.fromkeys(name for cls in classes for name in _declared_slots(cls) if hasattr(value, name)))


def _declared_slots(cls: type) -> Iterator[str]:
    """Yield the attributes for which this class itself has slots."""
    declared = vars(cls).get("__slots__", ())
    for name in [declared] if isinstance(declared, str) else declared:
        if name.startswith("__") and not name.endswith("__"):
            yield f"_{cls.__name__.lstrip('_')}{name}"  # Python mangles a private name
        elif name not in ("__dict__", "__weakref__"):
            yield name

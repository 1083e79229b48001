"""Reversible monkeypatching for the reproducer runtime, which cannot import the rest of Fencepost."""

import contextlib
from collections.abc import Iterator


@contextlib.contextmanager
def patched_attribute(owner: object, name: str, replacement: object) -> Iterator[None]:
    """Replace an attribute of a class or a module within the context."""
    is_inherited = name not in vars(owner)
    original = getattr(owner, name)
    setattr(owner, name, replacement)
    try:
        yield
    finally:
        if is_inherited:
            delattr(owner, name)
        else:
            setattr(owner, name, original)

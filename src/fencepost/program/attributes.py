"""Reversible monkeypatching for the reproducer runtime, which cannot import the rest of Fencepost."""

import contextlib
import sys
from collections.abc import Iterator, Mapping


@contextlib.contextmanager
def patched_attribute(owner: object, name: str, replacement: object) -> Iterator[None]:
    """Replace an attribute of a class or a module within the context."""
    is_inherited = name not in vars(owner)
    original = getattr(owner, name) if is_inherited else vars(owner)[name]  # `getattr` would bind a class method
    setattr(owner, name, replacement)
    try:
        yield
    finally:
        if is_inherited:
            delattr(owner, name)
        else:
            setattr(owner, name, original)


@contextlib.contextmanager
def patched_everywhere(replacements: Mapping[object, object]) -> Iterator[None]:
    """Replace functions in all loaded modules within the context, so also where ``from os import write`` has run.

    The modules in C that define them keep the originals, which the import system uses.
    """
    types = {type(original) for original in replacements}  # other values may not be hashable
    with contextlib.ExitStack() as stack:
        for module_name, module in list(sys.modules.items()):
            if module_name in ("posix", "_io") or not issubclass(type(module), type(sys)):
                continue
            namespace = object.__getattribute__(module, "__dict__")  # `vars` would load a lazy module
            for name, value in list(namespace.items()):
                if type(value) in types and value in replacements:
                    namespace[name] = replacements[value]
                    stack.callback(namespace.__setitem__, name, value)
        yield

"""The one way in which Fencepost and its reproducers replace the attributes of other code.

Unlike an assignment, a patch raises ``AttributeError`` if there is nothing to replace, as after a rename in a library.
"""

import contextlib
import ctypes
import gc
import sys
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager


class patched:  # noqa: N801 - named like a function, as `contextlib.suppress` is
    """Set an existing attribute of an object, a class or a module for the duration of a ``with`` block.

    This is a class because it is entered for every call under test, and a generator would cost twice as much.
    """

    __slots__ = ("_name", "_original", "_owner", "_shadows", "_value")

    def __init__(self, owner: object, name: str, value: object) -> None:
        self._owner = owner
        self._name = name
        self._value = value
        self._original: object = None
        self._shadows = False  # whether the patch hides an inherited attribute, rather than replacing the owner's

    def __enter__(self) -> None:
        namespace = getattr(self._owner, "__dict__", {})
        was_own = self._name in namespace
        # `getattr` would unwrap a `staticmethod` or a `classmethod`, so read the namespace itself where possible.
        self._original = namespace[self._name] if was_own else attribute_to_patch(self._owner, self._name)
        setattr(self._owner, self._name, self._value)
        self._shadows = not was_own and self._name in namespace

    def __exit__(self, *_: object) -> None:
        if self._shadows:
            delattr(self._owner, self._name)
        else:
            setattr(self._owner, self._name, self._original)


def patch_permanently(owner: object, name: str, value: object, *, create: bool = False) -> None:
    """Set an attribute for the rest of this process and its forks. It must exist, unless ``create`` is set."""
    if not create:
        attribute_to_patch(owner, name)
    setattr(owner, name, value)


def set_in_c_class(owner: type, name: str, value: object) -> None:
    """Replace an attribute of a class that is written in C, and so refuses ``setattr``."""
    attribute_to_patch(owner, name)
    (namespace,) = gc.get_referents(vars(owner))  # `__dict__` is a view of an ordinary dictionary
    namespace[name] = value
    ctypes.pythonapi.PyType_Modified(ctypes.py_object(owner))


def attribute_to_patch(owner: object, name: str) -> object:
    """Like ``getattr``, but without the ``__call__`` that every class gets from its metaclass."""
    if name == "__call__" and isinstance(owner, type) and not any(name in vars(base) for base in owner.__mro__):
        raise AttributeError(f"{owner.__name__} defines no {name}", name=name, obj=owner)
    return getattr(owner, name)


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
            if types.isdisjoint(map(type, list(namespace.values()))):  # as for most modules; this loop runs in C
                continue
            for name, value in list(namespace.items()):
                if type(value) in types and value in replacements:
                    namespace[name] = replacements[value]
                    stack.callback(namespace.__setitem__, name, value)
        yield


def hold_until_exit(context: AbstractContextManager[object]) -> None:
    """Enter a context, and stay in it for the life of the process."""
    context.__enter__()
    # Leak a reference. Collecting a generator-based context manager would undo its patches: at once if nothing
    # refers to it, or else at interpreter shutdown, while finalizers are still running.
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(context))

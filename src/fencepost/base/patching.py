"""Reversible monkeypatches: every patch is installed by a context manager and undone at its end."""

import functools
import sys
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar, cast

FunctionT = TypeVar("FunctionT", bound=Callable[..., Any])
AuditHook = Callable[[str, tuple[Any, ...]], None]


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
        self._original = namespace[self._name] if was_own else getattr(self._owner, self._name)
        setattr(self._owner, self._name, self._value)
        self._shadows = not was_own and self._name in namespace

    def __exit__(self, *_: object) -> None:
        if self._shadows:
            delattr(self._owner, self._name)
        else:
            setattr(self._owner, self._name, self._original)


def like_builtin(replacement: FunctionT) -> FunctionT:
    """Prepare a Python function to replace one that is written in C.

    A builtin that is stored in a class, as in ``class Backoff: sleep = time.sleep``, does not receive ``self``. A
    Python function would, so make the replacement a static method.
    """
    return cast("FunctionT", staticmethod(replacement))


@contextmanager
def audit_hook(hook: AuditHook, events: Collection[str]) -> Iterator[None]:
    """Call ``hook(event, arguments)`` for these audit events within the context."""
    hooks = _hooks_by_event()
    for event in events:
        hooks[event] = [*hooks.get(event, []), hook]  # a new list, since another thread may be iterating
    try:
        yield
    finally:
        for event in events:
            remaining = list(hooks[event])
            remaining.remove(hook)
            hooks[event] = remaining


@functools.cache
def _hooks_by_event() -> dict[str, list[AuditHook]]:
    """Install one hook for all. Python cannot remove it, and calls it for events as frequent as reading ``f_code``."""
    hooks: dict[str, list[AuditHook]] = {}

    def forward(event: str, arguments: tuple[Any, ...]) -> None:
        for hook in hooks.get(event, ()):
            hook(event, arguments)

    sys.addaudithook(forward)
    return hooks

"""Audit hooks that can be removed, and stand-ins for builtins."""

import functools
import sys
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar, cast

FunctionT = TypeVar("FunctionT", bound=Callable[..., Any])
AuditHook = Callable[[str, tuple[Any, ...]], None]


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

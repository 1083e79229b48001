"""Audit hooks that can be removed, and stand-ins for builtins."""

import functools
import os
import sys
from collections.abc import Callable, Collection, Iterator
from contextlib import ExitStack, contextmanager
from types import FrameType
from typing import Any, cast

AuditHook = Callable[[str, tuple[Any, ...]], None]


def like_builtin[FunctionT: Callable[..., Any]](replacement: FunctionT) -> FunctionT:
    """Prepare a Python function to replace one that is written in C.

    A builtin that is stored in a class, as in ``class Backoff: sleep = time.sleep``, does not receive ``self``. A
    Python function would, so make the replacement a static method.
    """
    return cast("FunctionT", staticmethod(replacement))


@contextmanager
def with_capabilities_of(original: Callable[..., Any], replacement: Callable[..., Any]) -> Iterator[None]:
    """List a replacement in the ``os.supports_*`` sets that list the original: ``shutil`` and others look there."""
    with ExitStack() as stack:
        for functions in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
            if original in functions:
                functions.add(replacement)
                stack.callback(functions.discard, replacement)
        yield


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


def audited_frame() -> FrameType | None:
    """Within a hook of ``audit_hook``: return the frame whose call has raised the event."""
    frame: FrameType | None = sys._getframe(1)  # noqa: SLF001 - documented
    while frame and frame.f_globals is not globals():
        frame = frame.f_back
    return frame and frame.f_back


@functools.cache
def _hooks_by_event() -> dict[str, list[AuditHook]]:
    """Install one hook for all. Python cannot remove it, and calls it for events as frequent as reading ``f_code``."""
    hooks: dict[str, list[AuditHook]] = {}

    def forward(event: str, arguments: tuple[Any, ...]) -> None:
        for hook in hooks.get(event, ()):
            hook(event, arguments)

    sys.addaudithook(forward)
    return hooks

"""Keeps a fork that exits from running the ``atexit`` handlers of earlier trials, and of the check file's setup."""

import atexit
import shutil
import sys
import tempfile
import weakref
from collections import Counter
from collections.abc import Callable
from contextlib import AbstractContextManager
from types import CodeType

from fencepost.base.patching.attributes import patched
from fencepost.base.patching.builtins import like_builtin

_Site = tuple[CodeType, int]


def keep_temporary_directories() -> None:
    """Keep forks from removing the directories that imports have created. Call this before any handle is opened.

    They belong to the setup of the check file, and all later checks need them.
    """
    atexit.unregister(shutil.rmtree)
    for finalizer in list(weakref.finalize._registry):  # type: ignore[attr-defined]  # noqa: SLF001 - no public list
        owner, *_ = finalizer.peek() or (None,)
        if isinstance(owner, tempfile.TemporaryDirectory):
            finalizer.atexit = False


class ExitHandlers:
    """A check opens thousands of handles in one process, and each may register a handler that outlives it.

    A line that has registered several handlers is taken to do so for each handle. Any other handler stays, because its
    module will not register it again.
    """

    def __init__(self) -> None:
        self._registrations: Counter[_Site] = Counter()
        self._handlers: list[tuple[_Site, Callable[..., object]]] = []

    def watching(self) -> AbstractContextManager[None]:
        """Note the handlers that are registered within the context."""
        real_register = atexit.register

        def register(handler: Callable[..., object], /, *arguments: object, **keywords: object) -> object:
            caller = sys._getframe(1)  # noqa: SLF001 - documented
            site = (caller.f_code, caller.f_lasti)
            self._registrations[site] += 1
            self._handlers.append((site, handler))
            return real_register(handler, *arguments, **keywords)

        return patched(atexit, "register", like_builtin(register))

    def drop_stale(self) -> None:
        """Unregister the handlers of all handles so far. Call this while none is open."""
        kept = []
        for site, handler in self._handlers:
            if self._registrations[site] > 1:
                atexit.unregister(handler)
            else:
                kept.append((site, handler))
        self._handlers = kept

"""Patch a module as soon as it is imported, without importing the module itself."""

import importlib.util
import sys
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

ModulePatch = Callable[[ModuleType], AbstractContextManager[object]]
"""A function that takes a module, and returns a context manager that patches it."""


def when_imported(name: str, patch: ModulePatch) -> AbstractContextManager[object]:
    """Enter ``patch(module)`` before the import of a module returns, or now if the module is already imported.

    Like ``open``, this takes effect when it is called. Use it in a ``with`` statement, which undoes the patch.
    """
    hook = _ImportHook(name, patch)
    module = sys.modules.get(name)
    if module is None:
        sys.meta_path.insert(0, hook)
    else:
        hook.apply_patch(module)
    return hook


class _ImportHook(AbstractContextManager["_ImportHook"]):
    """A finder that lets the other finders find one module, and then wraps the loader that they return."""

    def __init__(self, name: str, patch: ModulePatch) -> None:
        self._name = name
        self._patch = patch
        self._applied_patches = ExitStack()
        self._is_active = True
        self._is_searching = False
        self._is_finalizing = sys.is_finalizing  # at shutdown, even the global ``sys`` may be gone

    def __exit__(self, *_: object) -> None:
        if self._is_finalizing():  # a permanent patch is being garbage-collected, and there is no import system left
            return
        self._is_active = False  # a module keeps its loader, and so can still reach this hook
        if self in sys.meta_path:
            sys.meta_path.remove(self)
        self._applied_patches.close()

    def apply_patch(self, module: ModuleType) -> None:
        if self._is_active:
            self._applied_patches.enter_context(self._patch(module))

    def find_spec(
        self,
        fullname: str,
        path: object = None,  # noqa: ARG002 - the import system prescribes the signature
        target: object = None,  # noqa: ARG002 - as above
    ) -> ModuleSpec | None:
        if fullname != self._name or self._is_searching:
            return None
        self._is_searching = True  # the search below asks every finder, including this one
        try:
            spec = importlib.util.find_spec(fullname)
        finally:
            self._is_searching = False
        if spec and spec.loader:
            spec.loader = _NotifyingLoader(spec.loader, self.apply_patch)  # type: ignore[assignment]  # it delegates
        return spec


class _NotifyingLoader:
    """Delegates to another loader, and calls ``notify`` with each module after executing it."""

    def __init__(self, loader: Any, notify: Callable[[ModuleType], None]) -> None:
        self._loader = loader
        self._notify = notify

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: ModuleType) -> None:
        self._loader.exec_module(module)
        self._notify(module)

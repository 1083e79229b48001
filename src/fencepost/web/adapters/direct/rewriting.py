"""Lets a hook see each function that a test is about to call.

A checkpoint must be made before the call, and before any decorator has begun a transaction. A profiler would slow down
all code, and a patch would change the identity of the project's functions. So the test itself is compiled again, much
as pytest rewrites assertions: ``f(x)`` becomes ``hook(f)(x)``.

Invariants
----------
- Only the test and the helpers that it calls are rewritten, so a fixture or a ``setUp`` method is never watched.
- A function gets new code only if its source compiles to exactly the code that it has. The lines stay the same.
- Each function has its own code again when the test has ended.
"""

import ast
import contextlib
import functools
import linecache
import sys
import warnings
from collections.abc import Callable, Container, Mapping
from posix import getpid  # tests may replace that of `os`
from types import CodeType, FrameType, FunctionType, MethodType
from typing import Any, Self

import pytest

from fencepost.base.patching.attributes import patched
from fencepost.base.patching.functions import code_within
from fencepost.base.pytest_private import has_rewritten_asserts, rewrite_asserts
from fencepost.web.adapters.direct.callees import Owner, functions_behind, owner_of

_HOOK = "@fencepost_before_call"
"""A global of each module with a rewritten function. No source can have this name."""

Intercept = Callable[[Any, Mapping[FunctionType, Owner], FrameType], Any]
"""Takes a callable that is not of the tests, its functions, and the calling frame. Returns what to call instead."""

_watches: list[CallWatch] = []


class CallWatch:
    """A context in which the calls of one test are intercepted."""

    def __init__(self, test: pytest.Item, intercept: Intercept, unwatched: Container[FunctionType] = ()) -> None:
        """``unwatched`` has the functions that ``intercept`` would return as they are. It may change at any time."""
        self._unwatched = unwatched
        self._test = test
        self._path = str(test.path)
        self._intercept = intercept
        self._pid = getpid()
        self._patches = contextlib.ExitStack()

    def __enter__(self) -> Self:
        # Under Django's runner, the function of the item only lets a `TestCase` run its method.
        method = getattr(getattr(self._test, "cls", None), self._test.name, None)
        for function in functions_behind(method or getattr(self._test, "function", None)):
            if owner_of(function, self._path) is Owner.TESTS:
                self._rewrite(function)
            self._patches.enter_context(_without_deadline(function))
        _watches.append(self)
        return self

    def __exit__(self, *_: object) -> None:
        _watches.remove(self)
        self._patches.close()

    def before_call(self, callee: object, caller: FrameType) -> object:
        entered = callee.__func__ if type(callee) is MethodType else callee
        if (type(entered) is FunctionType and entered in self._unwatched) or getpid() != self._pid:
            return callee
        owners = {function: owner_of(function, self._path) for function in functions_behind(callee)}
        helpers = [function for function, owner in owners.items() if owner is Owner.TESTS]
        for helper in helpers:
            self._rewrite(helper)
        return callee if helpers else self._intercept(callee, owners, caller)

    def _rewrite(self, function: FunctionType) -> None:
        code = function.__code__
        if _HOOK in code.co_names:
            return
        config = self._test.config if has_rewritten_asserts(function.__globals__) else None
        if rewritten := _rewritten_code(code.co_filename, config).get(code):
            function.__globals__[_HOOK] = _before_call  # it stays, since a nested function may outlive its test
            self._patches.enter_context(patched(function, "__code__", rewritten))


def _without_deadline(test: FunctionType) -> contextlib.AbstractContextManager[None]:
    """Lift the deadline of a test of Hypothesis, in which the time for a checkpoint would count."""
    name = "_hypothesis_internal_use_settings"  # `@settings` refuses a test that has settings already
    settings = vars(test).get(name)
    if settings is None:
        return contextlib.nullcontext()
    return patched(test, name, type(settings)(settings, deadline=None))


def _before_call(callee: object) -> object:
    try:
        return _watches[-1].before_call(callee, sys._getframe(1))  # noqa: SLF001 - documented
    except Exception:  # noqa: BLE001 - the test has ended, or has mocked something that it takes to look at a callee
        return callee


@functools.lru_cache(maxsize=32)
def _rewritten_code(path: str, config: pytest.Config | None) -> dict[CodeType, CodeType]:
    """Return the new code for each function of a file. With a ``config``, both have pytest's assertions."""
    source = "".join(linecache.getlines(path))
    try:
        with warnings.catch_warnings(action="ignore"):  # the import has shown them
            module = ast.parse(source, path)
            if config is not None:
                rewrite_asserts(module, source, path, config)
            original = compile(module, path, "exec", dont_inherit=True)
            _hook_calls(module)
            rewritten = compile(module, path, "exec", dont_inherit=True)
        return dict(zip(code_within(original), code_within(rewritten), strict=True))
    except Exception:  # noqa: BLE001 - the test must still run, and what it writes is listed as not examined
        return {}


def _hook_calls(node: ast.AST) -> None:
    annotation = getattr(node, "annotation", None) or getattr(node, "returns", None)  # it may be stored as text
    for child in ast.iter_child_nodes(node):
        if child is not annotation:
            _hook_calls(child)
    if isinstance(node, ast.Call):
        hook = ast.copy_location(ast.Name(_HOOK, ast.Load()), node.func)
        node.func = ast.copy_location(ast.Call(hook, [node.func], []), node.func)

"""Stub the functions that a check file lists in ``EFFECTS``, so that no call has real side effects.

Unlike other patches, a stub is never undone: a leftover thread or an exit handler must not reach the real function.
"""

import inspect
import os
import sys
import types
from collections.abc import Callable, Collection, Generator
from typing import Any

STUB_FILE = "<stub of an effect>"
"""The name of the file in which the code of every stub seems to be."""

STUB_TEMPLATE = """
def enclosing():
    {cells} = None
    {prefix}def stub(*arguments, _fencepost_instead, _fencepost_pause, **options):
        {declaration}
        {wait}_fencepost_pause()
        result = _fencepost_instead(arguments, options)
        {wait}_fencepost_pause()
        return result
    return stub
"""
"""The stub runs with the globals and the closure of the function that it replaces, neither of which can be changed.

It therefore receives its behavior as the defaults of keyword-only parameters.
"""

Arguments = dict[str, object]
"""The arguments of a call by name. ``"*"`` holds the surplus positional ones."""


def stub_effects(effects: Collection[Any], on_call: Callable[..., object] | None = None) -> None:
    """Replace the bodies of these functions and methods for the rest of the process.

    A stub calls ``on_call`` with its ``Arguments``. It returns None, or ``effects[function]`` if ``effects`` is a dict.
    """
    for effect in effects:
        _replace_body(effects, effect, on_call, pauses=False)


def watch_effects(effects: Collection[Any], on_call: Callable[[str, Arguments], object]) -> None:
    """Like ``stub_effects``, but ``on_call`` also receives the name of the effect, and no profiler sees it.

    A real effect takes time. So just before and after ``on_call``, a stub has a moment at which it can be interrupted
    or overtaken: the return of a C function or, in a coroutine, a wait.
    """

    def watcher(name: str) -> Callable[[Arguments], None]:
        def watch(arguments: Arguments) -> None:
            profiler = sys.getprofile()
            sys.setprofile(None)  # it numbers the moments, which must not depend on what ``on_call`` does
            try:
                on_call(name, arguments)
            finally:
                sys.setprofile(profiler)

        return watch

    for effect, name in effect_names(effects).items():
        _replace_body(effects, effect, watcher(name), pauses=True)


def effect_function(effect: Any) -> Any:
    """Return the function behind an entry of ``EFFECTS``, which may be a bound method or a declaration."""
    return getattr(effect, "__func__", effect)


def effect_names(effects: Collection[Any]) -> dict[Any, str]:
    """Return a name for each entry of ``EFFECTS``. Different functions get different names."""
    names: dict[Any, str] = {}
    for function in dict.fromkeys(map(effect_function, effects)):
        name = function.__qualname__.rpartition("<locals>.")[2]
        if name in names.values():
            name = f"{function.__module__.split()[0].rpartition('.')[2]}.{name}"
        while name in names.values():
            name += "_"
        names[function] = name
    return {effect: names[effect_function(effect)] for effect in effects}


def _replace_body(
    effects: Collection[Any], effect: Any, on_call: Callable[..., object] | None, *, pauses: bool
) -> None:
    """Change the function object in place, so that the stub applies under every name that it was imported as."""
    result = effects[effect] if isinstance(effects, dict) else None
    function = effect_function(effect)
    parameter_names = function.__code__.co_varnames[: function.__code__.co_argcount]
    parameter_count = len(parameter_names)
    is_async = inspect.iscoroutinefunction(function)
    # Callers await the result of an ordinary wrapper around a coroutine function, so its stub must return an awaitable.
    wraps_async = not is_async and inspect.iscoroutinefunction(inspect.unwrap(function))

    @types.coroutine
    def wait() -> Generator[None]:
        if pauses:
            yield  # as ``asyncio.sleep(0)`` does

    async def awaitable_result() -> object:
        await wait()
        return result

    def instead(arguments: tuple[object, ...], options: dict[str, object]) -> object:
        if on_call is not None:
            named = dict(zip(parameter_names, arguments, strict=False))
            on_call({**named, "*": arguments[parameter_count:], **options})
        return awaitable_result() if wraps_async else result

    pause = os.sched_yield if pauses else lambda: None
    function.__code__ = _stub_code(len(function.__closure__ or ()), is_async=is_async)
    function.__defaults__ = None
    function.__kwdefaults__ = {"_fencepost_instead": instead, "_fencepost_pause": wait if is_async else pause}


def _stub_code(cell_count: int, *, is_async: bool) -> types.CodeType:
    """Compile a stub with this many free variables: Python requires one for each cell of the function's closure."""
    cells = [f"cell{number}" for number in range(cell_count)]
    source = STUB_TEMPLATE.format(
        cells=" = ".join(["_", *cells]),
        prefix="async " if is_async else "",
        wait="await " if is_async else "",
        declaration=f"nonlocal {', '.join(cells)}" if cells else "",
    )
    namespace: dict[str, Any] = {}
    exec(compile(source, STUB_FILE, "exec"), namespace)  # noqa: S102 - the constant template above
    code: types.CodeType = namespace["enclosing"]().__code__
    return code

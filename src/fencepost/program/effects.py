"""Stub the functions that a check file lists in ``EFFECTS``, so that no call has real side effects.

Unlike other patches, a stub is never undone: a leftover thread or an exit handler must not reach the real function.
"""

import inspect
from collections.abc import Callable, Collection
from types import CodeType
from typing import Any

STUB_TEMPLATE = """
def enclosing():
    {cells} = None
    {prefix}def stub(*arguments, _fencepost_instead, **options):
        {declaration}
        return _fencepost_instead(arguments, options)
    return stub
"""
"""The stub runs with the globals and the closure of the function that it replaces, neither of which can be changed.

It therefore receives its behavior as the default of a keyword-only parameter.
"""


def stub_effects(effects: Collection[Any], on_call: Callable[..., object] | None = None) -> None:
    """Replace the bodies of these functions and methods for the rest of the process.

    A stub calls ``on_call`` with a dict of its arguments by name, in which ``"*"`` holds the surplus positional ones.
    The stub returns None, or ``effects[function]`` if ``effects`` is a dict.
    """
    for effect in effects:
        result = effects[effect] if isinstance(effects, dict) else None
        function = getattr(effect, "__func__", effect)  # a bound method has no code of its own
        _replace_body(function, result, on_call)


def _replace_body(function: Any, result: object, on_call: Callable[..., object] | None) -> None:
    """Change the function object in place, so that the stub applies under every name that it was imported as."""
    parameter_names = function.__code__.co_varnames[: function.__code__.co_argcount]
    is_async = inspect.iscoroutinefunction(function)
    # Callers await the result of an ordinary wrapper around a coroutine function, so its stub must return an awaitable.
    wraps_async = not is_async and inspect.iscoroutinefunction(inspect.unwrap(function))

    async def awaitable_result() -> object:
        return result

    def instead(arguments: tuple[object, ...], options: dict[str, object]) -> object:
        if on_call is not None:
            named = dict(zip(parameter_names, arguments, strict=False))
            surplus = arguments[len(parameter_names) :]
            on_call({**named, "*": surplus, **options})
        return awaitable_result() if wraps_async else result

    function.__code__ = _stub_code(len(function.__closure__ or ()), is_async=is_async)
    function.__defaults__ = None
    function.__kwdefaults__ = {"_fencepost_instead": instead}


def _stub_code(cell_count: int, *, is_async: bool) -> CodeType:
    """Compile a stub with this many free variables: Python requires one for each cell of the function's closure."""
    cells = [f"cell{number}" for number in range(cell_count)]
    source = STUB_TEMPLATE.format(
        cells=" = ".join(["_", *cells]),
        prefix="async " if is_async else "",
        declaration=f"nonlocal {', '.join(cells)}" if cells else "",
    )
    namespace: dict[str, Any] = {}
    exec(source, namespace)  # noqa: S102 - the constant template above
    code: CodeType = namespace["enclosing"]().__code__
    return code

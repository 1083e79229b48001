"""Stubs the functions that a check file lists in ``EFFECTS``. A reproducer brings this along."""

import inspect
from collections.abc import Callable, Collection
from typing import Any

STUB = """
def enclosing():
    {cells} = None
    {prefix}def stub(*arguments, _fencepost_instead, **options):
        {declaration}
        return _fencepost_instead(arguments, options)
    return stub
"""


def stub_effects(effects: Collection[Any], on_call: Callable[..., object] | None = None) -> None:
    """From now on, these functions and methods only call ``on_call``, with a dict of their arguments by name.

    They return None, or their value if ``effects`` is a dict.
    """
    for effect in effects:
        result = effects[effect] if isinstance(effects, dict) else None
        _replace_body(getattr(effect, "__func__", effect), result, on_call)


def _replace_body(function: Any, result: object, on_call: Callable[..., object] | None) -> None:
    """The function object itself is changed, so that it does not matter who has imported it under which name."""
    names = function.__code__.co_varnames[: function.__code__.co_argcount]
    is_async = inspect.iscoroutinefunction(function)
    wraps_async = not is_async and inspect.iscoroutinefunction(inspect.unwrap(function))

    async def later() -> object:
        return result

    def instead(arguments: tuple[object, ...], options: dict[str, object]) -> object:
        if on_call:
            named = dict(zip(names, arguments, strict=False))
            on_call(named | {"*": arguments[len(names) :]} | options)
        return later() if wraps_async else result

    # New code must have as many free variables as the closure of the function has cells.
    cells = [f"cell{number}" for number in range(len(function.__closure__ or ()))]
    source = STUB.format(
        cells=" = ".join(["_", *cells]),
        prefix="async " if is_async else "",
        declaration=f"nonlocal {', '.join(cells)}" if cells else "",
    )
    namespace: dict[str, Any] = {}
    exec(source, namespace)  # noqa: S102 - the text above
    function.__code__ = namespace["enclosing"]().__code__
    function.__defaults__ = None
    function.__kwdefaults__ = {"_fencepost_instead": instead}

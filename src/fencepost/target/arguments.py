"""What the functions of a file without a model are called with: examples, by defaults or types, and earlier replies."""

import ast
import contextlib
import pickle
import typing
from collections.abc import Collection, Iterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any

from fencepost.errors import ConfigError
from fencepost.reproducer.literals import Example
from fencepost.target.functions import CheckFunction, is_type_checking, module_level, syntax_tree
from fencepost.target.operations import operations

NOON = datetime(2030, 1, 2, 12, tzinfo=UTC)
BY_TYPE: Mapping[Any, Sequence[Any]] = {
    str: ("a", "b"),
    int: (1, 2),
    float: (1.5, 2.5),
    bool: (True, False),
    bytes: (b"a", b"b"),
    dict: ({"a": 1}, {"b": 2}),
    list: (["a"], ["b"]),
    datetime: (NOON, NOON + timedelta(days=1)),
    Decimal: (Decimal("1.5"), Decimal(2)),
    Path: (Path("a"), Path("b")),
}
"""Examples that one reads easily. Hypothesis has some of all other types, and makes them of these."""
EXAMPLES_PER_TYPE = 3


Choices = Sequence[object] | str
"""Of a parameter: its examples, or the name of the function that returns what it needs."""


def functions(subject: ModuleType) -> dict[str, list[Choices]]:
    """The operations of the file, each with the choices of its parameters, but not of its first."""
    found = operations(subject)
    names = [function.name for function in found]
    return {function.name: list(_choices(subject, function, names)) for function in found}


def _require_callable(function: CheckFunction) -> None:
    line, name = function.line, function.name
    if function.is_generator:
        raise ConfigError(f"{line}: {name} must be a function or a coroutine, not a generator")
    for each in function.variadic:
        if each.kind is each.VAR_POSITIONAL:  # a call without any values might do nothing, and so pass every check
            raise ConfigError(f"{line}: {name} may have no parameter like {each}: name each value that it needs")
    if not function.parameters:
        raise ConfigError(f"{line}: the first parameter of {name} is what open returns: it has none")


def _choices(subject: ModuleType, function: CheckFunction, others: Collection[str]) -> Iterator[Choices]:
    _require_callable(function)
    line, name = function.line, function.name
    for each in function.parameters[1:]:
        if each.default is not each.empty:
            several = each.default if isinstance(each.default, tuple) and each.default else (each.default,)
        elif each.annotation is not each.empty:
            try:
                several = tuple(of_type(_evaluated(subject, each.annotation)))
            except Exception as error:  # noqa: BLE001 - an annotation may be any expression
                raise ConfigError(f"{line}: {name}: the type of {each.name} is not known: {error}") from None
        elif each.name in others:
            yield each.name
            continue
        else:
            told = f"a type ({each.name}: str), an example ({each.name}='a')"
            raise ConfigError(f"{line}: {name}: {each.name} needs {told}, or the name of the function that returns it")
        if not several:
            raise ConfigError(f"{line}: {name}: write an example of {each.name}, as its type says too little")
        yield [value if _can_be_hashed(value) else Example(repr(value), value) for value in several]


def _evaluated(subject: ModuleType, annotation: Any) -> Any:
    """The type that an annotation names. Imports under ``TYPE_CHECKING`` are made only if it needs them."""
    holder = SimpleNamespace(__annotations__={"type": annotation})
    namespace = dict(vars(subject))
    try:
        return typing.get_type_hints(holder, namespace, include_extras=True)["type"]
    except NameError:
        for block in filter(is_type_checking, module_level(syntax_tree(subject))):
            for statement in module_level(block):
                if isinstance(statement, ast.Import | ast.ImportFrom):
                    with contextlib.suppress(ImportError):  # some modules exist only for type checkers
                        exec(ast.unparse(statement), namespace)  # noqa: S102 - an import of the user's file
        return typing.get_type_hints(holder, namespace, include_extras=True)["type"]


def _can_be_hashed(value: object) -> bool:
    """A tuple can be, unless it holds a list."""
    with contextlib.suppress(TypeError):
        return bool({value})
    return False


def of_type(kind: Any) -> list[Any]:
    """Examples of this type, simple ones first; none if Hypothesis does not know it either."""
    if _can_be_hashed(kind) and kind in BY_TYPE:
        return [*BY_TYPE[kind]]
    if kind in (Any, object):
        return ["a", 1]
    from hypothesis import errors, find, settings, strategies  # noqa: PLC0415 - it takes long, and few need it

    few = settings(database=None, derandomize=True, max_examples=300)
    for known in BY_TYPE.keys() - {dict, list}:  # what these hold has a type, too
        strategies.register_type_strategy(known, strategies.sampled_from(BY_TYPE[known]))
    found: list[Any] = []
    with contextlib.suppress(errors.HypothesisException, AttributeError, pickle.PicklingError):
        while len(found) < EXAMPLES_PER_TYPE:
            new = find(strategies.from_type(kind), lambda value: value not in found, settings=few)
            pickle.dumps(new)  # it goes to other processes
            found.append(new)
    return found

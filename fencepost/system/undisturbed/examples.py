"""What the functions of a file without a model are called with: examples, by defaults or types, and earlier replies."""

import contextlib
import inspect
import pickle
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from pathlib import Path
from typing import Any

from fencepost.errors import NoSystem
from fencepost.program.story import line_of

NOT_CALLED = {"open", "close", "observe", "wait", "forked"}
"""Functions that have a meaning of their own."""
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


@dataclass(frozen=True)
class Example:
    """A value that cannot be hashed, such as a dict, and is known by its text. Each call gets a copy."""

    text: str
    value: object = field(compare=False)

    def __repr__(self) -> str:
        return self.text


Choices = Sequence[object] | str
"""Of a parameter: its examples, or the name of the function that returns what it needs."""


def functions(subject: Any) -> dict[str, list[Choices]]:
    """The public functions that the file defines, each with the choices of its parameters, but not of its first."""
    found = {
        name: value
        for name, value in vars(subject).items()
        if inspect.isfunction(value) and value.__module__ == subject.__name__
        if not name.startswith("_") and name not in NOT_CALLED
    }
    if not found:
        raise NoSystem(f"{Path(subject.__file__).name}: beside open, write a function for each thing that it can do")
    return {name: [*_choices(value, found)] for name, value in found.items()}


def _choices(function: Any, others: Mapping[str, object]) -> Iterator[Choices]:
    line, name = line_of(function), function.__name__
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise NoSystem(f"{line}: {name} must be a function or a coroutine, not a generator")
    try:
        _, *parameters = inspect.signature(function, eval_str=True).parameters.values()
    except ValueError:
        raise NoSystem(f"{line}: the first parameter of {name} is what open returns: it has none") from None
    except NameError as error:
        raise NoSystem(f"{line}: a type of {name} is not known: {error}") from None
    for each in parameters:
        if each.kind not in (each.POSITIONAL_ONLY, each.POSITIONAL_OR_KEYWORD):
            raise NoSystem(f"{line}: {name} may have no parameter like {each}: it is called with plain arguments")
        if each.default is not each.empty:
            several = each.default if isinstance(each.default, tuple) and each.default else (each.default,)
        elif each.annotation is not each.empty:
            several = tuple(of_type(each.annotation))
        elif each.name in others:
            yield each.name
            continue
        else:
            told = f"a type ({each.name}: str), an example ({each.name}='a')"
            raise NoSystem(f"{line}: {name}: {each.name} needs {told}, or the name of the function that returns it")
        if not several:
            raise NoSystem(f"{line}: {name}: write an example of {each.name}, as its type says too little")
        yield [value if _can_be_hashed(value) else Example(repr(value), value) for value in several]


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

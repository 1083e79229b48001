"""Chooses the arguments for the operations of a check file without a model, from their defaults and their types."""

import ast
import contextlib
import inspect
import itertools
import math
import pickle
import typing
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from pathlib import Path
from random import Random
from types import ModuleType, SimpleNamespace

from fencepost.gate.target.functions import CheckFunction, Example, offered_by
from fencepost.gate.target.operations import operation_error, operations
from fencepost.gate.target.syntax import is_type_checking, module_level, syntax_tree

NOON = datetime(2030, 1, 2, 12, tzinfo=UTC)  # later than the time on the frozen clock
EXAMPLES_BY_TYPE: Mapping[type, Sequence[object]] = {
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
"""Examples that are easy to read. Hypothesis builds examples of other types out of these."""
GENERATED_EXAMPLES = 3  # per type; few, because examples multiply the number of calls to explore
MAX_COMBINATIONS = 32  # of arguments, for one operation in one state
MAX_ATTEMPTS = 300  # how many values Hypothesis may try to find one more example


@dataclass(frozen=True)
class ResultOf:
    """The domain of a parameter that receives the result of an earlier call of ``operation``."""

    operation: str


Domain = Sequence[object] | ResultOf
"""The values to try for one parameter."""


def domains_by_operation(module: ModuleType) -> dict[str, list[Domain]]:
    """Return the operations of a check file, each with the domains of its parameters after the handle."""
    functions = operations(module)
    names = [function.name for function in functions]
    domains = {}
    for function in functions:
        _require_callable(function)
        domains[function.name] = [_domain(module, function, parameter, names) for parameter in function.parameters[1:]]
    _share_examples(functions, domains)
    return domains


def _share_examples(functions: Sequence[CheckFunction], domains: Mapping[str, list[Domain]]) -> None:
    """Let ``get(key: str)`` read what ``save(key=("x", "y"))`` writes: add the examples of namesakes to a type's."""
    written: dict[str, list[object]] = {}
    generated: list[tuple[str, list[object]]] = []
    for function in sorted(functions, key=lambda function: function.name):
        for parameter, domain in zip(function.parameters[1:], domains[function.name], strict=True):
            if not isinstance(domain, list):
                continue
            if parameter.default is parameter.empty:
                generated.append((parameter.name, domain))
            else:
                written.setdefault(parameter.name, []).extend(domain)
    for name, values in generated:
        types = {type(value) for value in values} - {Example}
        shared = [value for value in dict.fromkeys(written.get(name, ())) if type(value) in types]
        if not any(value in values for value in shared):
            values.extend(shared)


def combinations(domains: Sequence[Sequence[object]]) -> list[tuple[object, ...]]:
    """Return all combinations of these values or, if there are too many, the most useful ones."""
    if math.prod(map(len, domains)) <= MAX_COMBINATIONS:
        return list(itertools.product(*domains))
    return list(itertools.islice(varied_combinations(domains), MAX_COMBINATIONS))


def varied_combinations(domains: Sequence[Sequence[object]]) -> Iterator[tuple[object, ...]]:
    """Yield each combination of these values once, in an order in which a few of them already cover every value.

    All first values come first, and then all second values, so that the calls of different operations have the same
    keys. The others follow by the number of parameters in which they differ from the first.
    """
    if not all(domains):
        return
    sizes = [len(domain) for domain in domains]
    diagonals = [tuple(index % size for size in sizes) for index in range(max(sizes, default=1))]
    others = (indices for indices in _by_distance_from_first(sizes) if indices not in diagonals)
    for indices in itertools.chain(diagonals, others):
        yield tuple(domain[index] for domain, index in zip(domains, indices, strict=True))


def _by_distance_from_first(sizes: Sequence[int]) -> Iterator[tuple[int, ...]]:
    positions = range(len(sizes))
    for distance in range(1, len(sizes) + 1):
        for varied in itertools.combinations(positions, distance):
            choices = [range(1, sizes[position]) if position in varied else [0] for position in positions]
            yield from itertools.product(*choices)


def _require_callable(function: CheckFunction) -> None:
    if function.is_generator:
        raise operation_error(function, "is a generator, so calling it does nothing; return a list instead")
    for parameter in function.variadic:
        if parameter.kind is parameter.VAR_POSITIONAL:  # a call without values might do nothing, and pass every check
            raise operation_error(function, f"takes *{parameter.name}, which is not supported; use named parameters")
    if not function.parameters:
        raise operation_error(
            function,
            "has no parameter for the handle that open() returns; add one,"
            f" or rename the function to _{function.name} if it is a helper",
        )


def _domain(
    module: ModuleType, function: CheckFunction, parameter: inspect.Parameter, operation_names: Collection[str]
) -> Domain:
    name = parameter.name
    give_examples = f"give example values as its default, such as {name}=('a', 'b')"
    values: Sequence[object]
    if parameter.default is not parameter.empty:
        values = offered_by(parameter)
    elif parameter.annotation is not parameter.empty:
        try:
            values = examples_of(_resolve_annotation(module, parameter.annotation))
        except Exception as error:  # noqa: BLE001 - an annotation can be any expression
            reason = f"has an unusable type hint for parameter {name!r} ({error}); fix the hint, or {give_examples}"
            raise operation_error(function, reason) from None
        if not values:
            reason = f"has a parameter {name!r} whose values cannot be generated from its type; {give_examples}"
            raise operation_error(function, reason)
    elif name in operation_names:
        return ResultOf(name)
    else:
        raise operation_error(
            function,
            f"has no type hint for parameter {name!r}; add one ({name}: str), give example values ({name}=('a', 'b')),"
            " or name the parameter after the operation whose result it takes",
        )
    # Calls are used as dict keys, so wrap the values that are not hashable.
    return [value if is_hashable(value) else Example(repr(value), value) for value in values]


def _resolve_annotation(module: ModuleType, annotation: object) -> object:
    """Return the type that an annotation names. Imports under ``TYPE_CHECKING`` are run only if needed."""
    holder = SimpleNamespace(__annotations__={"type": annotation})  # get_type_hints needs an annotated object
    namespace = dict(vars(module))
    with contextlib.suppress(NameError):
        return typing.get_type_hints(holder, namespace, include_extras=True)["type"]
    for statement in _type_checking_imports(module):
        with contextlib.suppress(ImportError):  # some modules exist only for type checkers
            exec(ast.unparse(statement), namespace)  # noqa: S102 - an import from the user's own file
    return typing.get_type_hints(holder, namespace, include_extras=True)["type"]


def _type_checking_imports(module: ModuleType) -> list[ast.stmt]:
    blocks = [statement for statement in module_level(syntax_tree(module)) if is_type_checking(statement)]
    statements = [statement for block in blocks for statement in module_level(block)]
    return [statement for statement in statements if isinstance(statement, ast.Import | ast.ImportFrom)]


def is_hashable(value: object) -> bool:
    """Return whether ``hash`` works. ``isinstance(value, Hashable)`` would accept a tuple that holds a list."""
    try:
        hash(value)
    except TypeError:
        return False
    return True


def examples_of(annotation: typing.Any) -> list[object]:
    """Return examples of a type, simplest first. The list is empty if even Hypothesis cannot build one."""
    if is_hashable(annotation) and annotation in EXAMPLES_BY_TYPE:
        return list(EXAMPLES_BY_TYPE[annotation])
    if annotation in (typing.Any, object):
        return ["a", 1]
    return _generate_examples(annotation)


def _generate_examples(annotation: typing.Any) -> list[object]:
    from hypothesis import Phase, errors, find, settings, strategies  # noqa: PLC0415 - slow, and rarely needed

    for simple_type, examples in EXAMPLES_BY_TYPE.items():
        if simple_type not in (dict, list):  # build containers from the types of their items instead
            strategies.register_type_strategy(simple_type, strategies.sampled_from(examples))
    search = settings(database=None, max_examples=MAX_ATTEMPTS, phases=[Phase.generate, Phase.shrink])
    found: list[object] = []
    with contextlib.suppress(errors.HypothesisException, AttributeError, pickle.PicklingError):
        while len(found) < GENERATED_EXAMPLES:
            values = strategies.from_type(annotation)
            # A fixed seed gives the same examples in each run. ``derandomize`` would warn under --hypothesis-seed.
            example = find(values, lambda value: value not in found, settings=search, random=Random(0))
            pickle.dumps(example)  # examples are sent to other processes, so stop at one that cannot be pickled
            found.append(example)
    return found

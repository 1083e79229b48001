"""Drafts check files for a module of functions.

Only the functions that use the storage become operations. They get it through a parameter, as a connection or a path,
or they find it in global variables, which ``open`` then sets.
"""

import inspect
import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from types import ModuleType

from fencepost.base.errors import ConfigError
from fencepost.cli.drafts import storages
from fencepost.cli.drafts.draft import (
    Draft,
    Method,
    awaited,
    can_be_operation,
    creates_schema,
    function_source,
    handle_name,
    is_async,
)
from fencepost.cli.drafts.examples import parameters_of, result_types
from fencepost.cli.drafts.package import Package
from fencepost.cli.drafts.storages import StorageArgument
from fencepost.cli.drafts.variables import CallGraph, names_used_by, redirections
from fencepost.gate.target.functions import signature_or_guess

MAX_OPERATIONS = 12  # a module may have hundreds of functions, and each one multiplies the states to explore
INTERACTIVE_NAMES = {"argv", "input", "parse_args", "stdin"}
CONNECTION_TYPE = re.compile(r"Connection|ContextManager|Engine|Redis")
CONNECTING_NAME = re.compile(r"connect|(get_|open_)?(client|conn|connection|db|engine|redis)")

Functions = Mapping[str, Callable[..., object]]


@dataclass(frozen=True)
class _Access:
    """A way in which some functions get at the storage."""

    users: Mapping[str, str | None]
    """Their names, the most direct users first, each with the parameter that takes the handle."""
    argument: StorageArgument
    preparation: Sequence[str] = ()
    """The statements with which ``open`` begins."""
    modules: Sequence[str] = ()
    """What those need to have imported."""


def drafts_for_module(module: ModuleType) -> Iterator[Draft]:
    """Yield a draft for each way to get at the storage, the most common one first."""
    package = Package(module.__name__)
    functions = {
        name: value
        for name, value in vars(module).items()
        if can_be_operation(name) and _is_own_function(value, package) and not INTERACTIVE_NAMES & names_used_by(value)
    }
    functions = {name: function for name, function in functions.items() if not _only_connects(function)}
    accesses = [*_through_parameters(functions, package), *_through_variables(functions, package)]
    if not accesses:
        raise ConfigError(
            f"no function of {module.__name__} takes a path or a connection, or finds one in a global variable; "
            f"name a class or a submodule, as in {module.__name__}:Store, or write a check file by hand"
        )
    for access in sorted(accesses, key=lambda access: len(access.users), reverse=True):
        draft = _draft(module, functions, access, installs=True)
        yield draft
        if draft.setup:
            yield _draft(module, functions, access, installs=False)


def _is_own_function(value: object, package: Package) -> bool:
    function = inspect.unwrap(value) if callable(value) and not inspect.isclass(value) else None
    return inspect.isfunction(function) and package.has_module(function.__module__)


def _only_connects(function: Callable[..., object]) -> bool:
    """Return whether a function seems to provide a connection for the others."""
    is_context_manager = inspect.isgeneratorfunction(inspect.unwrap(function))
    returned = str(signature_or_guess(function).return_annotation)
    return is_context_manager or bool(CONNECTION_TYPE.search(returned) or CONNECTING_NAME.fullmatch(function.__name__))


def _through_parameters(functions: Functions, package: Package) -> Iterator[_Access]:
    users: dict[StorageArgument, dict[str, str | None]] = defaultdict(dict)
    for name, function in functions.items():
        parameters = parameters_of(function)
        connections = list(storages.connections(parameters, package, is_async=is_async(function)))
        for argument in [*connections, *list(storages.locations(parameters, package))[:1]]:
            # A connection is recognized under any name, but two paths with different names are different things.
            key = replace(argument, parameter="connection") if argument.is_connection else argument
            users[key][name] = argument.parameter
    for argument, parameters_by_function in users.items():
        yield _Access(parameters_by_function, argument)


def _through_variables(functions: Functions, package: Package) -> Iterator[_Access]:
    graph = CallGraph(package)
    distances = {name: graph.distances(function) for name, function in functions.items()}
    for storage in sorted({variable.storage for variable in graph.variables}):
        names = {variable.name for variable in graph.variables if variable.storage == storage}
        nearest = {
            function: min(used[name] for name in names & used.keys())
            for function, used in distances.items()
            if names & used.keys()
        }
        if not nearest:
            continue
        # A package may export the functions of many modules. Those of one module read what the others write.
        sizes = Counter(functions[name].__module__ for name in nearest)
        users = sorted(nearest, key=lambda name: (-sizes[functions[name].__module__], nearest[name]))
        needed = {name for function in users for name in names & distances[function].keys()}
        variables = [variable for variable in graph.variables if variable.name in needed]
        statements = redirections(variables)
        tools = [tool for tool in ("os", "pathlib", "redis.asyncio", "redis") if f"{tool}." in " ".join(statements)]
        modules = [*tools, *(variable.module for variable in variables)]
        yield _Access(dict.fromkeys(users), StorageArgument("path", storage=storage), statements, modules)


def _draft(module: ModuleType, functions: Functions, access: _Access, *, installs: bool) -> Draft:
    title = "connection" if access.argument.is_connection else "store"
    taken = [parameter.name for name in access.users for parameter in parameters_of(functions[name])]
    others = {*taken, *functions, module.__name__.partition(".")[0]} - set(access.users.values())
    handle = handle_name(title, [], others)
    methods = []
    for name, parameter in access.users.items():
        function = functions[name]
        parameters, results = parameters_of(function), result_types(function)
        methods.append(Method(handle, name, parameters, module.__name__, is_async(function), parameter, results))
    installers = [each for each in methods if installs and creates_schema(each.name) and not each.example_parameters]

    modules = [*access.modules, module.__name__]
    opener = function_source("open(path)", *access.preparation, f"return {access.argument.expression()}")
    setup = ""
    if installers:
        modules.append("fencepost")
        setup = _setup_source(handle, access, installers)
    imports = [f"import {name}" for name in dict.fromkeys(modules)]
    draft = Draft(module.__name__, imports, access.argument, opener, setup, offered=methods)
    for method in methods:
        if method in installers:
            continue
        if method.name == module.__name__.partition(".")[0]:
            draft.skipped[method.name] = "would hide its own package; call it from an operation of another name"
        elif len(draft.operations) < MAX_OPERATIONS:
            draft.add(method, draft.methods.values())
        else:
            draft.surplus.append(method.name)
    return draft


def _setup_source(handle: str, access: _Access, installers: Sequence[Method]) -> str:
    opened = awaited("open(path)", is_async="await " in access.argument.template)
    statements = [f"{handle} = {opened}" if any(each.takes_handle for each in installers) else opened]
    for method in installers:
        arguments = f"{method.takes_handle}={handle}" if method.takes_handle else ""
        statements.append(awaited(f"{method.owner}.{method.name}({arguments})", is_async=method.is_async))
    return "@fencepost.setup\n" + function_source("_install(path)", *statements)

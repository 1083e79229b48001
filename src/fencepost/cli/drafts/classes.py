"""Drafts check files for a class: ``open`` creates an instance, and each public method becomes an operation."""

import inspect
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from inspect import Parameter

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
from fencepost.cli.drafts.examples import examples, is_required, lacks_examples, parameters_of, result_types
from fencepost.cli.drafts.package import Package
from fencepost.cli.drafts.storages import StorageArgument

CONTAINER_OPERATIONS = (
    # The special method, the name of the operation that stands for it, and the source of that operation.
    ("__setitem__", "put", "def put({handle}, key: str, value: str):\n    {handle}[key] = value"),
    ("__getitem__", "get", "def get({handle}, key: str):\n    return {handle}[key]"),
    ("__delitem__", "remove", "def remove({handle}, key: str):\n    del {handle}[key]"),
    ("__len__", "size", "def size({handle}):\n    return len({handle})"),
)
CONNECTING_METHODS = ("connect", "open", "init", "initialize")
"""These usually prepare each instance, rather than the storage."""

WRITE_BY_HAND = "write a check file by hand, with an open(path) that creates the object"

Methods = Mapping[str, Callable[..., object]]


@dataclass(frozen=True)
class Construction:
    """A way to create an instance."""

    callee: str
    parameters: Sequence[Parameter]
    argument: StorageArgument
    is_async: bool

    @property
    def others(self) -> list[Parameter]:
        """The parameters that need an example value."""
        return [each for each in self.parameters if is_required(each) and each.name != self.argument.parameter]

    def expression(self, value: str) -> str:
        """Return the source that creates an instance, given that of the argument for the storage."""
        is_first = self.parameters[0].name == self.argument.parameter
        is_positional = is_first and self.parameters[0].kind != Parameter.KEYWORD_ONLY
        arguments = [value if is_positional else f"{self.argument.parameter}={value}"]
        arguments += [f"{parameter.name}={examples(parameter)[0]!r}" for parameter in self.others]
        return awaited(f"{self.callee}({', '.join(arguments)})", is_async=self.is_async)


def drafts_for_class(cls: type) -> Iterator[Draft]:
    """Yield a draft for each way to create an instance, with and without the methods that seem to prepare it."""
    methods = methods_of(cls)
    without_arguments = {name: method for name, method in methods.items() if not required_parameters(method)}
    connecting = {name: without_arguments[name] for name in CONNECTING_METHODS if name in without_arguments}
    installing = {
        name: method for name, method in without_arguments.items() if creates_schema(name) and name not in connecting
    }
    for construction in constructions(cls):
        if installing:
            yield _draft(cls, construction, connecting, installing)
        if connecting:
            yield _draft(cls, construction, connecting, {})
        yield _draft(cls, construction, {}, {})


def constructions(cls: type) -> list[Construction]:
    """Return the ways to create an instance on the storage. Raise ``ConfigError`` if there is none."""
    factories: dict[str, Callable[..., object]] = {cls.__name__: cls}
    for name in _names(cls):
        if isinstance(inspect.getattr_static(cls, name), classmethod) and not name.startswith("_"):
            factories[f"{cls.__name__}.{name}"] = getattr(cls, name)
    found = [each for callee, factory in factories.items() for each in _constructions(cls, callee, factory)]
    if usable := [each for each in found if all(map(examples, each.others))]:
        return usable
    if not found:
        raise ConfigError(f"{cls.__name__}() has no parameter for the path of its data; {WRITE_BY_HAND}")
    parameter = next(parameter for parameter in found[0].others if not examples(parameter))
    raise ConfigError(f"{found[0].callee}() {lacks_examples(parameter)}; {WRITE_BY_HAND}")


def methods_of(cls: type) -> Methods:
    """Return the public plain methods, in the order of their definition, base classes first."""
    # ``getattr`` would make a static method look like a plain one.
    members = {name: inspect.getattr_static(cls, name) for name in _names(cls) if not name.startswith("_")}
    return {name: member for name, member in members.items() if inspect.isfunction(member)}


def required_parameters(method: Callable[..., object]) -> list[Parameter]:
    return list(filter(is_required, parameters_of(method)[1:]))


def import_of(cls: type) -> str:
    public_module = cls.__module__.partition("._")[0]  # a class in a private module is usually exported by its package
    return f"from {public_module} import {cls.__name__}"


def _names(cls: type) -> list[str]:
    bases = [base for base in reversed(cls.__mro__) if base is not object]
    return list(dict.fromkeys(name for base in bases for name in vars(base)))


def _constructions(cls: type, callee: str, factory: Callable[..., object]) -> Iterator[Construction]:
    package = Package(cls.__module__)
    parameters = [each for each in parameters_of(factory) if each.kind != Parameter.VAR_KEYWORD]
    has_async_methods = any(map(is_async, methods_of(cls).values()))
    arguments = list(storages.connections(parameters, package, is_async=has_async_methods))
    locations = list(storages.locations(parameters, package))
    if factory is cls and not arguments:  # the name of the parameter may give no hint
        unnamed = [each for each in parameters if is_required(each) or each.kind == Parameter.VAR_POSITIONAL]
        locations += [StorageArgument(each.name) for each in unnamed if examples(each)]
    for argument in [*arguments, *locations[:1]]:
        yield Construction(callee, parameters, argument, is_async(factory))


def _draft(cls: type, construction: Construction, connecting: Methods, installing: Methods) -> Draft:
    methods = methods_of(cls)
    handle = handle_name(cls.__name__, methods.values(), taken=["key", "value", "len", "path", "redis", "connection"])

    def calls(selected: Methods) -> list[str]:
        return [awaited(f"{handle}.{name}()", is_async=is_async(method)) for name, method in selected.items()]

    argument = construction.argument.expression()
    created = [f"{handle} = {construction.expression(argument)}"]
    if construction.argument.is_connection and construction.argument.storage == "postgresql" and "close" not in methods:
        created = [f"connection = {argument}", f"{handle} = {construction.expression('connection')}"]
        created.append(f"{handle}.close = connection.close")
    created += calls(connecting)
    opening = [*created, f"return {handle}"] if len(created) > 1 else [f"return {construction.expression(argument)}"]
    functions = [function_source("open(path)", *opening)]
    imports = [import_of(cls)]
    if installing:
        imports.insert(0, "import fencepost")
        functions.insert(0, "@fencepost.setup\n" + function_source("_install(path)", *created, *calls(installing)))

    draft = Draft(cls.__name__, imports, construction.argument, functions)
    for special_method, name, source in CONTAINER_OPERATIONS:
        if hasattr(cls, special_method):
            draft.operations[name] = source.format(handle=handle)
    operations = [
        Method(handle, name, parameters_of(method)[1:], handle, is_async(method), result_types=result_types(method))
        for name, method in methods.items()
        if can_be_operation(name) and name not in (*connecting, *installing)
    ]
    for operation in operations:
        draft.add(operation, operations)
    return draft

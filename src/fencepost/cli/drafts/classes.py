"""Drafts check files for a class: ``open`` creates an instance, and each public method becomes an operation."""

import inspect
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from inspect import Parameter

from fencepost.base.errors import ConfigError
from fencepost.cli.drafts import storages
from fencepost.cli.drafts.draft import (
    PLACEHOLDER,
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
from fencepost.cli.drafts.unfinished import unfinished_check_file

CONTAINER_OPERATIONS = (
    # The special method, the name of the operation that stands for it, and the source of that operation.
    ("__setitem__", "put", "def put({handle}, key: str, value: str):\n    {handle}[key] = value"),
    ("__getitem__", "get", "def get({handle}, key: str):\n    return {handle}[key]"),
    ("__delitem__", "remove", "def remove({handle}, key: str):\n    del {handle}[key]"),
    ("__len__", "size", "def size({handle}):\n    return len({handle})"),
)
CONNECTING_METHODS = ("connect", "open", "init", "initialize")
"""These usually prepare each instance, rather than the storage."""

Methods = Mapping[str, Callable[..., object]]


@dataclass(frozen=True)
class Construction:
    """A way to create an instance."""

    callee: str
    parameters: Sequence[Parameter]
    """Empty if the user must fill in all arguments."""
    argument: StorageArgument
    is_async: bool

    @property
    def others(self) -> list[Parameter]:
        """The parameters that need an example value."""
        return [each for each in self.parameters if is_required(each) and each.name != self.argument.parameter]

    def expression(self, value: str) -> str:
        """Return the source that creates an instance, given that of the argument for the storage."""
        if not self.parameters:
            return f"{self.callee}({PLACEHOLDER})"
        is_first = self.parameters[0].name == self.argument.parameter
        is_positional = is_first and self.parameters[0].kind != Parameter.KEYWORD_ONLY
        arguments = [value if is_positional else f"{self.argument.parameter}={value}"]
        for parameter in self.others:
            values = examples(parameter)
            arguments.append(f"{parameter.name}={repr(values[0]) if values else PLACEHOLDER}")
        return awaited(f"{self.callee}({', '.join(arguments)})", is_async=self.is_async)


def drafts_for_class(cls: type) -> Iterator[Draft]:
    """Yield a draft for each way to create an instance, with and without the methods that seem to prepare it.

    Raise ``UnfinishedDraft`` if there is no such way.
    """
    usable = constructions(cls)
    if not usable:
        raise unfinished_check_file(*draft_with_placeholders(cls))
    yield from drafts_with(cls, usable)


def drafts_with(cls: type, usable: Sequence[Construction]) -> Iterator[Draft]:
    """Yield the drafts that create an instance in these ways."""
    methods = methods_of(cls)
    without_arguments = {name: method for name, method in methods.items() if not required_parameters(method)}
    connecting = {name: without_arguments[name] for name in CONNECTING_METHODS if name in without_arguments}
    installing = {
        name: method for name, method in without_arguments.items() if creates_schema(name) and name not in connecting
    }
    for construction in usable:
        if installing:
            yield _draft(cls, construction, connecting, installing)
        if connecting:
            yield _draft(cls, construction, connecting, {})
        yield _draft(cls, construction, {}, {})


def constructions(cls: type) -> list[Construction]:
    """Return the ways to create an instance on the storage that have a value for every argument."""
    return [each for each in _all_constructions(cls) if all(map(examples, each.others))]


def _all_constructions(cls: type) -> list[Construction]:
    factories: dict[str, Callable[..., object]] = {cls.__name__: cls}
    for name in _names(cls):
        if isinstance(inspect.getattr_static(cls, name), classmethod) and not name.startswith("_"):
            factories[f"{cls.__name__}.{name}"] = getattr(cls, name)
    return [each for callee, factory in factories.items() for each in _constructions(cls, callee, factory)]


def draft_with_placeholders(cls: type) -> tuple[Draft, ConfigError]:
    """Return the draft for a class that cannot be instantiated with example values, and the reason for that."""
    if found := _all_constructions(cls):
        construction = found[0]
        reason = lacks_examples(next(each for each in construction.others if not examples(each)))
    else:
        construction = Construction(cls.__name__, [], StorageArgument("path"), is_async=False)
        reason = "has no parameter that looks like a path, a URL or a connection"
    return _draft(cls, construction, {}, {}), ConfigError(f"{construction.callee}() {reason}")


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
    draft = Draft(cls.__name__, [import_of(cls)], construction.argument, function_source("open(path)", *opening))
    if installing:
        draft.imports.append("import fencepost")
        draft.setup = "@fencepost.setup\n" + function_source("_install(path)", *created, *calls(installing))

    for special_method, name, source in CONTAINER_OPERATIONS:
        if hasattr(cls, special_method):
            draft.operations[name] = source.format(handle=handle)
    operations = [
        Method(handle, name, parameters_of(method)[1:], handle, is_async(method), result_types=result_types(method))
        for name, method in methods.items()
        if can_be_operation(name) and name not in (*connecting, *installing)
    ]
    draft.offered = operations
    for operation in operations:
        draft.add(operation, operations)
    return draft

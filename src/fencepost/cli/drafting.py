"""Generates the source of a check file from the signatures of a class, for ``fencepost try``."""

import inspect
import keyword
import textwrap
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from inspect import Parameter
from typing import ForwardRef

from fencepost.base.errors import ConfigError
from fencepost.base.text import one_line
from fencepost.gate.reproducer.literals import is_literal
from fencepost.gate.target.arguments import EXAMPLES_BY_TYPE, examples_of
from fencepost.gate.target.functions import signature_of
from fencepost.gate.target.operations import RESERVED_NAMES
from fencepost.gate.target.source import WORD

PATH_HINTS = ("path", "file", "dir", "folder", "db", "location", "url")
"""Words that suggest that a parameter is the location of the data. The likeliest come first."""

NON_BLOCKING_ARGUMENTS = {"block": False, "blocking": False, "wait": False, "timeout": 0}
"""Passed to any method that takes them. A call that waits for another client would hang when it runs alone."""

CONTAINER_OPERATIONS = (
    # The special method, the name of the operation that stands for it, and the source of that operation.
    ("__setitem__", "put", "def put({handle}, key: str, value: str):\n    {handle}[key] = value"),
    ("__getitem__", "get", "def get({handle}, key: str):\n    return {handle}[key]"),
    ("__delitem__", "remove", "def remove({handle}, key: str):\n    del {handle}[key]"),
    ("__len__", "size", "def size({handle}):\n    return len({handle})"),
)

WRITE_BY_HAND = "write a check file by hand, with an open(path) that creates the object"

HEADER = '''\
"""A Fencepost check file for {name}.

open() returns the object to test, and every other function is an operation on it.
A default that is a tuple lists the example values to try for that parameter.
"""

from {module} import {name}'''

HOW_TO_ADD = """\
# To add one, write a function like those above. If it needs what another operation
# returns, such as a generated id, name a parameter after that operation:
#
#     def get(store, add):
#         return store.get(add.id)"""
COMMENT_WIDTH = 88


@dataclass(frozen=True)
class Link:
    """Passes what an earlier call of ``operation`` returned to a parameter, in place of example values."""

    parameter: str
    operation: str
    accessor: str
    """The source code that selects a part of the result, such as ``.id``. It may be empty."""


@dataclass(frozen=True)
class Method:
    """A method that can be called with generated arguments. ``handle`` is the name for its instance."""

    handle: str
    name: str
    parameters: Sequence[Parameter]
    required: Sequence[Parameter]

    @property
    def example_parameters(self) -> list[str]:
        return [parameter.name for parameter in self.required if parameter.name not in NON_BLOCKING_ARGUMENTS]

    def operation(self, link: Link | None = None) -> str:
        """Return a function that calls the method. The default of a parameter is a tuple of examples."""
        own_parameters = [self.handle, link.operation] if link else [self.handle]
        arguments = []
        for parameter in self.required:
            if parameter.name in NON_BLOCKING_ARGUMENTS:
                value = repr(NON_BLOCKING_ARGUMENTS[parameter.name])
            elif link and parameter.name == link.parameter:
                value = link.operation + link.accessor
            else:
                value = parameter.name
                own_parameters.append(f"{parameter.name}={_examples(parameter)!r}")
            arguments.append(f"{parameter.name}={value}" if parameter.kind == Parameter.KEYWORD_ONLY else value)
        optional = [parameter.name for parameter in self.parameters if parameter not in self.required]
        blocking = [option for option in optional if option in NON_BLOCKING_ARGUMENTS]
        arguments += [f"{option}={NON_BLOCKING_ARGUMENTS[option]!r}" for option in blocking]
        call = f"{self.handle}.{self.name}({', '.join(arguments)})"
        return f"def {self.name}({', '.join(own_parameters)}):\n    return {call}"


@dataclass
class Draft:
    """An unfinished check file."""

    header: str
    open_function: str
    operations: dict[str, str] = field(default_factory=dict)
    """The source of each operation, by name."""
    methods: dict[str, Method] = field(default_factory=dict)
    """The method that each operation calls, unless that is a special one."""
    links: dict[str, Link] = field(default_factory=dict)
    """The link of each operation that has one."""
    skipped: dict[str, str] = field(default_factory=dict)
    """For each method that has no operation, the reason, which continues a sentence about that method."""

    @property
    def source(self) -> str:
        parts = [self.header, self.open_function, *self.operations.values()]
        if self.skipped:
            parts.append(self._comment_on_skipped())
        return "\n\n\n".join(parts) + "\n"

    def link(self, operation: str, link: Link | None) -> None:
        """Rewrite an operation with this link, or with example values only."""
        self.operations[operation] = self.methods[operation].operation(link)
        if link:
            self.links[operation] = link
        else:
            del self.links[operation]

    def skip(self, operation: str, reason: str) -> None:
        del self.operations[operation]
        self.methods.pop(operation, None)
        self.skipped[operation] = reason

    def _comment_on_skipped(self) -> str:
        lines = ["# These methods are not checked:"]
        for name, reason in self.skipped.items():
            text = one_line(f"{name}() {reason}")
            lines += textwrap.wrap(text, COMMENT_WIDTH, initial_indent="# - ", subsequent_indent="#   ")
        return "\n".join([*lines, "#", HOW_TO_ADD])


def draft_for(cls: type) -> Draft:
    """Return a draft with an operation for each method that can be called with generated arguments."""
    public_module = cls.__module__.partition("._")[0]  # a class in a private module is usually exported by its package
    draft = Draft(HEADER.format(module=public_module, name=cls.__name__), _open_function(cls))
    methods = dict(_public_methods(cls))
    handle = _handle_name(cls, methods.values())
    for special_method, name, source in CONTAINER_OPERATIONS:
        if hasattr(cls, special_method):
            draft.operations[name] = source.format(handle=handle)
    for name, method in methods.items():
        _add_method(draft, handle, name, method)
    return draft


def _handle_name(cls: type, methods: Iterable[Callable[..., object]]) -> str:
    """Name the first parameter of the operations after the class: ``disk_cache`` for ``DiskCache``."""
    taken = {"key", "value", "len"}  # as in CONTAINER_OPERATIONS
    taken.update(name for method in methods for name in signature_of(method).parameters)
    name = "_".join(WORD.findall(cls.__name__)).lower() or "handle"
    while name in taken or keyword.iskeyword(name):
        name += "_"
    return name


def _open_function(cls: type) -> str:
    """Return the function that creates an instance for a path."""
    signature = signature_of(cls)
    parameters = [parameter for parameter in signature.parameters.values() if parameter.kind != Parameter.VAR_KEYWORD]
    variadic = [parameter for parameter in parameters if parameter.kind == Parameter.VAR_POSITIONAL]
    required = [parameter for parameter in parameters if _has_no_default(parameter) and parameter not in variadic]
    hinted = [parameter for hint in PATH_HINTS for parameter in parameters if hint in parameter.name.lower()]

    candidates = [*hinted, *required, *variadic]
    if not candidates:
        raise ConfigError(f"{cls.__name__}() has no parameter for the path of its data; {WRITE_BY_HAND}")
    path_parameter = candidates[0]
    arguments = ["path" if path_parameter is parameters[0] else f"{path_parameter.name}=path"]
    others = [parameter for parameter in required if parameter is not path_parameter]
    for parameter in others:
        examples = _examples(parameter)
        if not examples:
            raise ConfigError(f"{cls.__name__}() {_lacks_examples(parameter)}; {WRITE_BY_HAND}")
        arguments.append(f"{parameter.name}={examples[0]!r}")
    return f"def open(path):\n    return {cls.__name__}({', '.join(arguments)})"


def _public_methods(cls: type) -> Iterator[tuple[str, Callable[..., object]]]:
    """Yield the plain methods that could be operations, in the order of their definition, base classes first."""
    bases = [base for base in reversed(cls.__mro__) if base is not object]
    names = dict.fromkeys(name for base in bases for name in vars(base))
    for name in names:
        if name.startswith("_") or name in RESERVED_NAMES or keyword.iskeyword(name):
            continue
        member = inspect.getattr_static(cls, name)  # getattr would make a static method look like a plain one
        if inspect.isfunction(member):
            yield name, member


def _add_method(draft: Draft, handle: str, name: str, method: Callable[..., object]) -> None:
    if inspect.iscoroutinefunction(method):
        draft.skipped[name] = "is async; add an async operation for it by hand"
        return
    _self, *parameters = signature_of(method).parameters.values()
    required = [
        parameter
        for parameter in parameters
        if _has_no_default(parameter) and parameter.kind in (Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY)
    ]
    for parameter in required:
        if not _examples(parameter):
            draft.skipped[name] = _lacks_examples(parameter)
            return
    draft.methods[name] = Method(handle, name, parameters, required)
    draft.operations[name] = draft.methods[name].operation()


def _lacks_examples(parameter: Parameter) -> str:
    return f"has a parameter {parameter.name!r} for which no example value can be generated"


def _has_no_default(parameter: Parameter) -> bool:
    return parameter.default is Parameter.empty


def _examples(parameter: Parameter) -> tuple[object, ...]:
    """Return example values for a parameter, as far as they can be written as literals. There may be none."""
    # With ``from __future__ import annotations``, an annotation is only the name of a type.
    types_by_name = {known_type.__name__: known_type for known_type in EXAMPLES_BY_TYPE}
    annotation = types_by_name.get(str(parameter.annotation), parameter.annotation)
    is_unknown = annotation is Parameter.empty or isinstance(annotation, str | ForwardRef)
    values = EXAMPLES_BY_TYPE[str] if is_unknown else examples_of(annotation)
    return tuple(value for value in values if is_literal(value))

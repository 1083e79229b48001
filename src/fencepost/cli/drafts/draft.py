"""A check file that is being drafted."""

import inspect
import keyword
import textwrap
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from inspect import Parameter

from fencepost.base.text import one_line
from fencepost.cli.drafts.examples import examples, is_required, lacks_examples, options_of, parameters_of
from fencepost.cli.drafts.storages import StorageArgument
from fencepost.gate.target.operations import RESERVED_NAMES
from fencepost.gate.target.source import WORD

NON_BLOCKING_ARGUMENTS = {"block": False, "blocking": False, "wait": False, "timeout": 0}
"""Passed to any method that takes them. A call that waits for another client would hang when it runs alone."""

PLACEHOLDER = "..."
"""Stands for a value that the user must fill in."""

SCHEMA_VERBS = {"create", "ensure", "init", "initialize", "install", "migrate", "setup"}
SCHEMA_NOUNS = {"all", "database", "db", "schema", "table", "tables"}

HEADER = '''\
"""A Fencepost check file for {name}.

open() returns the object to test, and every other function is an operation on it.
A default that is a tuple lists the example values to try for that parameter.
"""'''

HOW_TO_ADD = """\
# To add one, write a function like those above. If it needs what another operation
# returns, such as a generated id, name a parameter after that operation:
#
#     def get(store, add):
#         return store.get(add.id)"""
COMMENT_WIDTH = 88
COMMENT_ITEM = textwrap.TextWrapper(
    COMMENT_WIDTH, initial_indent="# - ", subsequent_indent="#   ", break_long_words=False, break_on_hyphens=False
)


@dataclass(frozen=True)
class Link:
    """Passes what an earlier call of ``operation`` returned to a parameter, in place of example values."""

    parameter: str
    operation: str
    accessor: str
    """The source code that selects a part of the result, such as ``.id``. It may be empty."""


@dataclass(frozen=True)
class Method:
    """A method or a function that an operation calls. ``handle`` is the name for what ``open`` returns."""

    handle: str
    name: str
    parameters: Sequence[Parameter]
    """Without ``self``."""
    owner: str
    """The source of the object that has it: the handle, or a module."""
    is_async: bool = False
    takes_handle: str | None = None
    """The parameter of a function that receives the handle."""
    result_types: Sequence[object] = ()

    @property
    def required(self) -> list[Parameter]:
        return [each for each in self.parameters if is_required(each) or each.name == self.takes_handle]

    @property
    def example_parameters(self) -> list[str]:
        fixed = (*NON_BLOCKING_ARGUMENTS, self.takes_handle)
        return [parameter.name for parameter in self.required if parameter.name not in fixed]

    @property
    def parameters_without_examples(self) -> list[Parameter]:
        return [each for each in self.required if each.name in self.example_parameters and not examples(each)]

    def operation(self, link: Link | None = None) -> str:
        """Return a function that calls the method. The default of a parameter is a tuple of examples."""
        own_parameters = [self.handle, link.operation] if link else [self.handle]
        arguments = []
        for parameter in self.required:
            if parameter.name in NON_BLOCKING_ARGUMENTS:
                value = repr(NON_BLOCKING_ARGUMENTS[parameter.name])
            elif parameter.name == self.takes_handle:
                value = self.handle
            elif link and parameter.name == link.parameter:
                value = link.operation + link.accessor
            else:
                value = parameter.name
                own_parameters.append(f"{parameter.name}={examples(parameter) or PLACEHOLDER}")
            is_positional = parameter.kind != Parameter.KEYWORD_ONLY and is_required(parameter)
            arguments.append(value if is_positional else f"{parameter.name}={value}")
        optional = [parameter.name for parameter in self.parameters if parameter not in self.required]
        blocking = [option for option in optional if option in NON_BLOCKING_ARGUMENTS]
        if len(blocking) > 1 and "timeout" in blocking:  # a call that does not wait may refuse a timeout
            blocking.remove("timeout")
        arguments += [f"{option}={NON_BLOCKING_ARGUMENTS[option]!r}" for option in blocking]
        call = awaited(f"{self.owner}.{self.name}({', '.join(arguments)})", is_async=self.is_async)
        return function_source(f"{self.name}({', '.join(own_parameters)})", f"return {call}")


@dataclass
class Draft:
    """The parts of a generated check file."""

    name: str
    """That of the class or the module."""
    imports: list[str]
    argument: StorageArgument
    opener: str
    """The source of ``open``."""
    setup: str = ""
    """The source of the setup function, if there is one."""
    offered: list[Method] = field(default_factory=list)
    """All methods that could become operations."""
    operations: dict[str, str] = field(default_factory=dict)
    """The source of each operation, by name."""
    methods: dict[str, Method] = field(default_factory=dict)
    """The method of each operation that can do with example values, unless that is a special one."""
    links: dict[str, Link] = field(default_factory=dict)
    """The link of each operation that has one."""
    skipped: dict[str, str] = field(default_factory=dict)
    """For each method that has no operation, the reason, which continues a sentence about that method."""
    repairable: dict[str, str] = field(default_factory=dict)
    """The source of each skipped operation that may work with other arguments, by name."""
    surplus: list[str] = field(default_factory=list)
    """The functions that were not tried, because the draft has enough operations."""

    @property
    def source(self) -> str:
        header = f"{HEADER.format(name=self.name)}\n\n{preamble(self.imports, self.argument)}"
        parts = [header, self.opener]
        if self.setup:
            parts.append(self.setup)
        parts += self.operations.values()
        if self.skipped or self.surplus:
            parts.append(self._comment_on_skipped())
        return "\n\n\n".join(parts) + "\n"

    def add(self, method: Method, others: Iterable[Method]) -> None:
        """Add an operation, or the reason why there can be none. One of the ``others`` may supply an argument."""
        lacking = method.parameters_without_examples
        if not lacking:
            self.methods[method.name] = method
            self.operations[method.name] = method.operation()
        elif len(lacking) == 1 and (supplier := _supplier_of(lacking[0], others)):
            self.operations[method.name] = method.operation(Link(lacking[0].name, supplier.name, accessor=""))
        else:
            self.skipped[method.name] = lacks_examples(lacking[0])
            self.repairable[method.name] = method.operation()

    def link(self, operation: str, link: Link | None) -> None:
        """Rewrite an operation with this link, or with example values only."""
        self.operations[operation] = self.methods[operation].operation(link)
        if link:
            self.links[operation] = link
        else:
            del self.links[operation]

    def skip(self, operation: str, reason: str, *, is_repairable: bool) -> None:
        source = self.operations.pop(operation)
        if is_repairable:
            self.repairable[operation] = source
        self.methods.pop(operation, None)
        self.skipped[operation] = reason

    def _comment_on_skipped(self) -> str:
        lines = ["# These are not checked:"]
        texts = [one_line(f"{name}() {reason}") for name, reason in self.skipped.items()]
        if self.surplus:
            texts.append(f"left out to keep the file small: {', '.join(self.surplus)}")
        for text in texts:
            lines += COMMENT_ITEM.wrap(text)
        return "\n".join([*lines, "#", HOW_TO_ADD])


def _supplier_of(parameter: Parameter, methods: Iterable[Method]) -> Method | None:
    """Return a method that returns the type of this parameter, as ``reserve() -> Job`` does for ``job: Job``."""
    for method in methods:
        fits = any(option in method.result_types for option in options_of(parameter.annotation))
        if fits and not method.parameters_without_examples:
            return method
    return None


def preamble(imports: Iterable[str], argument: StorageArgument) -> str:
    """Return the imports of a file, and its option ``STORAGE``."""
    statements = {*imports, f"import {argument.module}"} if argument.module else set(imports)
    lines = sorted(statements, key=lambda statement: (statement.startswith("from"), statement))
    if argument.storage:
        lines += ["", f'STORAGE = "{argument.storage}"']
    return "\n".join(lines)


def function_source(signature: str, *statements: str) -> str:
    """Return a function definition, which is ``async`` if it awaits anything."""
    prefix = "async def" if any("await " in statement for statement in statements) else "def"
    return "\n    ".join([f"{prefix} {signature}:", *statements])


def awaited(call: str, *, is_async: bool) -> str:
    return f"await {call}" if is_async else call


def can_be_operation(name: str) -> bool:
    return not (name.startswith("_") or name in RESERVED_NAMES or keyword.iskeyword(name))


def creates_schema(name: str) -> bool:
    """Return whether a name is like ``install``, ``init_db`` or ``create_tables``."""
    verb, *nouns = name.split("_")
    return verb in SCHEMA_VERBS and SCHEMA_NOUNS.issuperset(nouns) and name != "create"


def handle_name(title: str, functions: Iterable[Callable[..., object]], taken: Iterable[str] = ()) -> str:
    """Name the first parameter of the operations, such as ``disk_cache`` for ``DiskCache``, unlike any other."""
    unavailable = {*taken, *(parameter.name for function in functions for parameter in parameters_of(function))}
    name = "_".join(WORD.findall(title)).lower() or "handle"
    while name in unavailable or keyword.iskeyword(name):
        name += "_"
    return name


def is_async(function: Callable[..., object]) -> bool:
    return inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(inspect.unwrap(function))

"""The functions of a check file, however they are written: plain, decorated, partial or imported."""

import __future__

import ast
import copy
import functools
import inspect
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from inspect import Parameter
from types import ModuleType
from typing import Any

from fencepost.base.signatures import signature_of
from fencepost.gate.target.syntax import Definition, bindings, contains, location_of, rebound_globals

_POSITIONAL = (Parameter.POSITIONAL_ONLY, Parameter.POSITIONAL_OR_KEYWORD)
_VARIADIC = (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD)


class CloseStyle(Enum):
    """How a handle is closed if the check file does not define ``close``."""

    NONE = auto()
    """The handle has no ``close`` method."""
    COLLECTED = auto()
    """It has none, and can hold a transaction, which ends only when the garbage collector frees its connection."""
    PLAIN = auto()
    """``handle.close()``"""
    AWAITED = auto()
    """``await handle.close()``"""


@dataclass(frozen=True)
class Example:
    """Wraps an unhashable argument, such as a dict, so that it can be part of a ``Call``.

    It is compared and hashed by its text. The function receives a copy of the value in each call.
    """

    text: str
    value: object = field(compare=False)

    def __repr__(self) -> str:
        return self.text


@dataclass(frozen=True)
class CheckFunction:
    """A callable that a check file binds to a name. Fencepost passes it one value for each of its ``parameters``."""

    name: str
    function: Any
    line: str
    """Where the name is bound, as ``FILE:LINE``, or ``FILE`` if the line is unknown."""
    positional: Sequence[Parameter]
    keyword_only: Sequence[Parameter]
    variadic: Sequence[Parameter]
    """``*args`` and ``**kwargs``, for which Fencepost chooses no value."""
    is_coroutine: bool
    is_generator: bool
    definition: Definition | None
    """The ``def`` statement, if the name is bound by one."""
    rebound_globals: frozenset[str]
    """The names in the ``global`` statements of the check file. They are no constants."""

    @property
    def parameters(self) -> list[Parameter]:
        return [*self.positional, *self.keyword_only]

    @property
    def is_plain(self) -> bool:
        """Whether this is a ``def`` without decorators, ``*args`` or ``**kwargs``, so its body is all that runs."""
        return self.definition is not None and not self.definition.decorator_list and not self.variadic

    @property
    def returns_nothing(self) -> bool:
        """Whether the source shows that the function can only return None."""
        if self.definition is None or contains(self.definition, ast.Lambda):
            return False
        return not any(isinstance(node, ast.Return) and node.value for node in ast.walk(self.definition))

    @property
    def might_contain_await(self) -> bool:
        """Whether the body might contain an ``await``: either it does, or its source is unknown."""
        return self.definition is None or contains(self.definition, ast.Await)

    def __call__(self, *values: object) -> Any:
        if not self.keyword_only:  # the usual case, on the path of every operation
            return self.function(*values)
        arguments, options = self.bind(values)
        return self.function(*arguments, **options)

    def completed(self, values: Sequence[object], chosen: Mapping[str, int]) -> list[object]:
        """Add the defaults of the remaining parameters. Of a tuple of offered values, add only the chosen one."""
        remaining = self.parameters[len(values) :] if chosen else []
        defaults = [offered_by(each)[chosen[each.name]] if each.name in chosen else each.default for each in remaining]
        return [*values, *defaults]

    def bind(self, values: Sequence[object]) -> tuple[Sequence[object], dict[str, object]]:
        """Split values into positional arguments and keyword arguments. Surplus values are positional."""
        positional_count = max(len(self.positional), len(values) - len(self.keyword_only))
        keywords = [parameter.name for parameter in self.keyword_only]
        return values[:positional_count], dict(zip(keywords, values[positional_count:], strict=False))


def offered_by(parameter: Parameter) -> Sequence[object]:
    """Return the values in the default of a parameter: the items of a tuple, or else the default itself."""
    default = parameter.default
    return default if isinstance(default, tuple) and default else [default]


_function_cache: dict[tuple[ModuleType, str], CheckFunction] = {}


def function_of(module: ModuleType, name: str) -> CheckFunction:
    """Describe the callable that the check file binds to this name."""
    function = getattr(module, name)
    cached = _function_cache.get((module, name))
    if cached is not None and cached.function is function:  # the code under test may rebind the name
        return cached
    described = _describe(module, name, function)
    _function_cache[module, name] = described
    return described


def _describe(module: ModuleType, name: str, function: Callable[..., object]) -> CheckFunction:
    statement = bindings(module).get(name)
    original = function
    if _is_variadic(signature_or_guess(function)):  # a decorator without functools.wraps hides the real parameters
        original = _undecorated(module, statement) or function
    signature = signature_or_guess(original)

    already_bound = function.keywords if isinstance(function, functools.partial) else {}
    parameters = [parameter for parameter in signature.parameters.values() if parameter.name not in already_bound]
    keyword_only = [parameter for parameter in parameters if parameter.kind is Parameter.KEYWORD_ONLY]
    if _is_variadic(signature):
        # A surplus value could be meant for *args or for a keyword, so only required keywords get one.
        keyword_only = [parameter for parameter in keyword_only if parameter.default is Parameter.empty]

    return CheckFunction(
        name=name,
        function=function,
        line=location_of(module, name),
        positional=[parameter for parameter in parameters if parameter.kind in _POSITIONAL],
        keyword_only=keyword_only,
        variadic=[parameter for parameter in parameters if parameter.kind in _VARIADIC],
        rebound_globals=rebound_globals(module),
        is_coroutine=inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(original),
        is_generator=inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function),
        definition=statement if isinstance(statement, Definition) else None,
    )


def signature_or_guess(function: Callable[..., object]) -> inspect.Signature:
    """Return the signature. A builtin that has none is assumed to take the handle and anything else."""
    try:
        return signature_of(function)
    except ValueError:
        first = Parameter("first", Parameter.POSITIONAL_ONLY)
        rest = Parameter("rest", Parameter.VAR_POSITIONAL)
        return inspect.Signature([first, rest])


def _is_variadic(signature: inspect.Signature) -> bool:
    return any(parameter.kind in _VARIADIC for parameter in signature.parameters.values())


def _undecorated(module: ModuleType, statement: ast.stmt | None) -> Any:
    """Return the function behind ``@decorator`` or ``name = decorator(function)``, or None for any other statement."""
    match statement:
        case ast.FunctionDef() | ast.AsyncFunctionDef() if statement.decorator_list:
            return _define_without_decorators(module, statement)
        case ast.Assign(value=ast.Call(args=[ast.Name(id=name)])) if inspect.isfunction(getattr(module, name, None)):
            return getattr(module, name)
    return None


def _define_without_decorators(module: ModuleType, definition: Definition) -> Any:
    """Execute the ``def`` again without its decorators, in a copy of the module's namespace."""
    bare = copy.copy(definition)
    bare.decorator_list = []
    # The annotations may name things that are imported only for type checking, so they must not be evaluated.
    flags = __future__.annotations.compiler_flag
    code = compile(ast.Module([bare], type_ignores=[]), str(module.__file__), "exec", flags)
    namespace = dict(vars(module))
    exec(code, namespace)  # noqa: S102 - one def from a file that is already imported
    return namespace[definition.name]

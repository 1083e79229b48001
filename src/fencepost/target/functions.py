"""The functions of a check file, however they are written: plain, decorated, partial, or imported."""

import __future__

import ast
import copy
import functools
import inspect
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType
from typing import Any

Parameter = inspect.Parameter
Definition = ast.FunctionDef | ast.AsyncFunctionDef
_VARIADIC = (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD)


@dataclass(frozen=True)
class CheckFunction:
    """A callable that a check file binds to a name. Fencepost passes it a value for each of its ``parameters``."""

    name: str
    function: Any
    line: str  # FILE:LINE
    positional: Sequence[Parameter]
    keyword_only: Sequence[Parameter]
    variadic: Sequence[Parameter]  # *args and **kwargs, which get no value
    is_coroutine: bool
    is_generator: bool
    definition: Definition | None  # its def in the file, if it has one

    @property
    def parameters(self) -> list[Parameter]:
        return [*self.positional, *self.keyword_only]

    @property
    def is_plain(self) -> bool:
        """Whether its body shows all that a call does."""
        return bool(self.definition and not self.definition.decorator_list and not self.variadic)

    def __call__(self, *values: object) -> Any:
        if not self.keyword_only:
            return self.function(*values)
        arguments, options = self.bind(values)
        return self.function(*arguments, **options)

    def bind(self, values: Sequence[object]) -> tuple[Sequence[object], dict[str, object]]:
        """Split values into positional arguments and keyword arguments."""
        count = max(len(self.positional), len(values) - len(self.keyword_only))
        names = [parameter.name for parameter in self.keyword_only]
        return values[:count], dict(zip(names, values[count:], strict=False))


def function_of(subject: ModuleType, name: str) -> CheckFunction:
    """Describe the callable that the check file binds to this name."""
    function = getattr(subject, name)
    known = _described.get((subject, name))
    if not known or known.function is not function:
        known = _described[subject, name] = _describe(subject, name, function)
    return known


_described: dict[tuple[ModuleType, str], CheckFunction] = {}


def _describe(subject: ModuleType, name: str, function: Any) -> CheckFunction:
    statement = bindings(subject).get(name)
    definition = statement if isinstance(statement, Definition) else None
    signature = signature_of(function)
    original = function
    if _is_variadic(signature):  # a decorator may hide the parameters
        original = _undecorated(subject, statement) or function
        signature = signature_of(original)

    bound = function.keywords if isinstance(function, functools.partial) else {}
    parameters = [each for each in signature.parameters.values() if each.name not in bound]
    keyword_only = [each for each in parameters if each.kind is Parameter.KEYWORD_ONLY]
    if _is_variadic(signature):  # values could go to either, so only those that need one get one
        keyword_only = [each for each in keyword_only if each.default is Parameter.empty]
    return CheckFunction(
        name=name,
        function=function,
        line=f"{Path(subject.__file__ or '').name}:{statement.lineno if statement else 1}",
        positional=[each for each in parameters if each.kind <= Parameter.POSITIONAL_OR_KEYWORD],
        keyword_only=keyword_only,
        variadic=[each for each in parameters if each.kind in _VARIADIC],
        is_coroutine=inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(original),
        is_generator=inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function),
        definition=definition,
    )


def signature_of(function: Any) -> inspect.Signature:
    """Like ``inspect.signature``, but annotations may name what only a type checker imports."""
    try:
        if sys.version_info >= (3, 14):
            from annotationlib import Format  # noqa: PLC0415 - older versions have none

            return inspect.signature(function, annotation_format=Format.FORWARDREF)
        return inspect.signature(function)
    except ValueError:  # some builtins have none
        first = Parameter("first", Parameter.POSITIONAL_ONLY)
        return inspect.Signature([first, Parameter("rest", Parameter.VAR_POSITIONAL)])


def _is_variadic(signature: inspect.Signature) -> bool:
    return any(parameter.kind in _VARIADIC for parameter in signature.parameters.values())


def _undecorated(subject: ModuleType, statement: ast.stmt | None) -> Any:
    """The function behind ``@decorator`` or ``name = decorator(function)``; None for any other statement."""
    match statement:
        case ast.FunctionDef(decorator_list=[_, *_]) | ast.AsyncFunctionDef(decorator_list=[_, *_]):
            return _without_decorators(subject, statement)
        case ast.Assign(value=ast.Call(args=[ast.Name(id=name)])) if inspect.isfunction(getattr(subject, name, None)):
            return getattr(subject, name)
    return None


def _without_decorators(subject: ModuleType, definition: Definition) -> Any:
    bare = copy.copy(definition)
    bare.decorator_list = []
    flags = __future__.annotations.compiler_flag
    namespace = dict(vars(subject))
    exec(compile(ast.Module([bare], []), str(subject.__file__), "exec", flags), namespace)  # noqa: S102 - only a def
    return namespace[definition.name]


@functools.cache
def syntax_tree(subject: ModuleType) -> ast.Module:
    """The file as it was imported. The tree is shared: copy what you change."""
    return ast.parse(Path(subject.__file__ or "").read_bytes())


@functools.cache
def bindings(subject: ModuleType) -> dict[str, ast.stmt]:
    """By name, the last statement at module level that binds it."""
    found: dict[str, ast.stmt] = {}
    for statement in module_level(syntax_tree(subject)):
        match statement:
            case ast.FunctionDef(name=name) | ast.AsyncFunctionDef(name=name):
                _prefer_live(found, subject, name, statement)
            case ast.Assign(targets=targets):
                found |= {target.id: statement for target in targets if isinstance(target, ast.Name)}
            case ast.AnnAssign(target=ast.Name(id=name)) if statement.value:
                found[name] = statement
            case ast.Import(names=aliases) | ast.ImportFrom(names=aliases):
                found |= {alias.asname or alias.name: statement for alias in aliases}
    return found


def _prefer_live(found: dict[str, ast.stmt], subject: ModuleType, name: str, definition: Definition) -> None:
    """Of the definitions in the branches of an ``if``, take the one that has run."""
    code = getattr(getattr(subject, name, None), "__code__", None)
    if name not in found or definition.decorator_list or (code and code.co_firstlineno == definition.lineno):
        found[name] = definition


def module_level(node: ast.AST) -> Iterator[ast.stmt]:
    """The statements that an import runs itself, also within ``if``, ``try`` and ``with``."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.stmt):
            yield child
        if not isinstance(child, Definition | ast.ClassDef | ast.expr):
            yield from module_level(child)


def is_type_checking(node: ast.AST) -> bool:
    """Whether this is ``if TYPE_CHECKING:``."""
    return isinstance(node, ast.If) and ast.unparse(node.test).endswith("TYPE_CHECKING")


def names_read(tree: ast.AST) -> set[str]:
    return {node.id for node in ast.walk(tree) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load)}


def awaits(function: CheckFunction) -> bool:
    """Whether its body has an ``await``, or may have one."""
    return not function.definition or any(isinstance(node, ast.Await) for node in ast.walk(function.definition))

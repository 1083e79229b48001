"""Divides a module into definitions, and compares two versions. Comments, layout and docstrings do not count."""

import ast
import copy
import sys
import warnings
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from difflib import SequenceMatcher
from enum import Enum, auto
from functools import cached_property

from fencepost.web.recording.edits.modules import Modules

Function = ast.FunctionDef | ast.AsyncFunctionDef
Conditions = tuple[ast.expr, ...]

_ROUTE_FUNCTIONS = ("path", "re_path", "url")
_MODEL_NAMES = frozenset(
    {"Column", "DeclarativeBase", "ForeignKey", "Mapped", "Model", "Relationship", "SQLModel", "mapped_column"}
)
"""The names that suggest that a class is a model. A model without any is a plain class, which only narrows less."""


class DefinitionKind(Enum):
    """The sorts of definitions. Each is used in its own way."""

    FUNCTION = auto()
    CLASS = auto()
    """A class with all of its methods, since a library may call any. A class of tests lacks the tests."""
    MODEL = auto()
    """A model without its members. Relations yield its instances to code that never names it."""
    METHOD = auto()
    """A method or a property of a model, or a test in a class."""
    FIELD = auto()
    """Any other attribute of a model."""
    VARIABLE = auto()
    """An assignment to a global name."""
    IMPORT = auto()
    ROUTE = auto()
    """One entry of Django's ``urlpatterns``."""
    STATEMENT = auto()
    """Anything else that runs on import."""
    TEMPLATE = auto()


@dataclass(frozen=True, eq=False)
class Definition:
    """A part of a project that can be edited and referred to by itself."""

    file: str
    kind: DefinitionKind
    node: ast.stmt | ast.expr
    """Its source, without the parts that are definitions of their own."""
    name: str = ""
    """The name by which other code refers to it, if there is one."""
    owner: str = ""
    """The name of the class of a method or a field."""
    conditions: Conditions = ()
    """The conditions under which an import of its module runs it."""

    def __str__(self) -> str:
        if self.kind is DefinitionKind.TEMPLATE:
            return self.file
        return f"{self.file}::{self._prefix}{self.name}" if self.name else self.location

    @property
    def location(self) -> str:
        return f"{self.file}:{self.node.lineno}"

    @cached_property
    def nodes(self) -> list[ast.AST]:
        return [node for root in (*self.conditions, self.node) for node in ast.walk(root)]

    @cached_property
    def names(self) -> set[str]:
        """The names of the variables and attributes in its source."""
        return set(map(last_name, self.nodes)) - {""}

    @cached_property
    def strings(self) -> set[str]:
        return strings_in(self.nodes)

    @cached_property
    def fingerprint(self) -> tuple[object, ...]:
        """A value that is equal for two versions of the definition if they do the same."""
        return self.kind, self.owner, self.name, *map(ast.dump, (*self.conditions, self.node))

    def functions(self) -> Iterator[tuple[str, Function]]:
        """Yield each function in it, even a nested one, with a place such as ``views.py::Cart.post``."""
        return _functions_in(self.node, f"{self.file}::{self._prefix}")

    @property
    def _prefix(self) -> str:
        return f"{self.owner}." if self.owner else ""


def parse(source: bytes) -> ast.Module:
    """Return the syntax tree without docstrings. Raise ``SyntaxError`` if this Python cannot run the source."""
    with warnings.catch_warnings(action="ignore"):  # the import gives the same ones
        module = ast.parse(source)
    for node in ast.walk(module):
        if isinstance(node, ast.Module | ast.ClassDef | Function) and ast.get_docstring(node) is not None:
            del node.body[0]
    return module


def definitions_in(file: str, module: ast.Module, modules: Modules, models: Collection[str] = ()) -> list[Definition]:
    """Divide a module, which is one of the ``modules`` of a project with these ``models``."""
    return list(_Divider(file, module, modules, models).block(module.body, conditions=()))


def models_in(modules: Iterable[ast.Module]) -> set[str]:
    """Return the names of the project's models, which may be the bases of further ones.

    A name counts only if all of its classes are models: one module may have a ``Base`` for tables, and one for views.
    """
    classes = defaultdict(list)
    for node in (each for module in modules for each in module.body if isinstance(each, ast.ClassDef)):
        classes[node.name].append(node)
    models: set[str] = set()
    while new := {name for name in classes.keys() - models if all(_is_model(each, models) for each in classes[name])}:
        models |= new
    return models


def differing(ours: Sequence[Definition], theirs: Sequence[Definition]) -> list[Definition]:
    """Return the definitions of one version of a module that the other version does not have.

    Definitions with different names can swap their places without a difference. Routes and statements cannot.
    """
    others = _by_name(theirs)
    found: list[Definition] = []
    for name, own in _by_name(ours).items():
        fingerprints = [each.fingerprint for each in own]
        matcher = SequenceMatcher(a=fingerprints, b=[each.fingerprint for each in others[name]], autojunk=False)
        for operation, start, end, _, _ in matcher.get_opcodes():
            if operation != "equal":
                found += own[start:end]
    return found


def only_returns(function: Function) -> bool:
    """Return whether a function does nothing but build its result, as a decorator that defines a wrapper does.

    Whatever it makes then goes to its caller, which mentions it. It leaves no callback behind on its own.
    """
    return all(map(_only_builds, function.body))


def _only_builds(statement: ast.stmt) -> bool:
    match statement:
        case ast.If(body=body, orelse=other):
            return all(map(_only_builds, body + other))
        case ast.FunctionDef(decorator_list=decorators) | ast.AsyncFunctionDef(decorator_list=decorators):
            return all(last_name(each) == "wraps" for each in decorators)
    return isinstance(statement, ast.Return | ast.Import | ast.ImportFrom)


def last_name(node: ast.AST) -> str:
    """Return ``b`` for ``b``, ``a.b`` and ``a.b()``, and an empty string for anything else."""
    match node:
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return name
        case ast.Call(func=function):
            return last_name(function)
    return ""


def strings_in(nodes: Sequence[ast.AST]) -> set[str]:
    return {node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)}


def _by_name(definitions: Sequence[Definition]) -> defaultdict[tuple[str, str], list[Definition]]:
    groups = defaultdict(list)
    for definition in definitions:
        groups[definition.owner, definition.name].append(definition)
    return groups


def _functions_in(node: ast.AST, prefix: str) -> Iterator[tuple[str, Function]]:
    if isinstance(node, Function):
        yield prefix + node.name, node
    if isinstance(node, Function | ast.ClassDef):
        prefix += f"{node.name}."
    for child in ast.iter_child_nodes(node):
        yield from _functions_in(child, prefix)


class _Divider:
    """Divides the statements of one module."""

    def __init__(self, file: str, module: ast.Module, modules: Modules, models: Collection[str]) -> None:
        self._file = file
        self._models = models
        self._modules = modules
        self._used_names = {node.id for node in ast.walk(module) if isinstance(node, ast.Name)}

    def block(self, statements: Sequence[ast.stmt], conditions: Conditions) -> Iterator[Definition]:
        for node in statements:
            match node:
                case ast.If(test=test):
                    if ast.unparse(test) != "__name__ == '__main__'":
                        yield from self.block(node.body, (*conditions, test))
                    yield from self.block(node.orelse, (*conditions, ast.UnaryOp(ast.Not(), test)))
                case ast.Try():
                    yield from self.block([*node.body, *node.orelse, *node.finalbody], conditions)
                    for handler in node.handlers:
                        yield from self.block(handler.body, (*conditions, handler.type or ast.Constant(None)))
                case ast.FunctionDef() | ast.AsyncFunctionDef():
                    yield Definition(self._file, DefinitionKind.FUNCTION, node, node.name, conditions=conditions)
                case ast.ClassDef():
                    yield from self._class(node, conditions)
                case ast.Import() | ast.ImportFrom():
                    yield from (self._import(node, alias, conditions) for alias in node.names)
                case ast.Pass():
                    pass
                case _:
                    yield from self._other(node, conditions)

    def _class(self, node: ast.ClassDef, conditions: Conditions) -> Iterator[Definition]:
        is_model = _is_model(node, self._models)
        rest = copy.copy(node)
        rest.body = []
        for member in node.body:
            names = _assigned_names(member)
            if isinstance(member, Function) and (is_model or member.name.startswith("test")):
                yield Definition(self._file, DefinitionKind.METHOD, member, member.name, node.name)
            elif is_model and names:
                is_property = last_name(getattr(member, "value", member)) == "property"
                kind = DefinitionKind.METHOD if is_property else DefinitionKind.FIELD
                yield from (Definition(self._file, kind, member, name, node.name) for name in names)
            else:
                rest.body.append(member)
        yield Definition(
            self._file,
            DefinitionKind.MODEL if is_model else DefinitionKind.CLASS,
            rest,
            node.name,
            conditions=conditions,
        )

    def _import(self, node: ast.Import | ast.ImportFrom, alias: ast.alias, conditions: Conditions) -> Definition:
        single = copy.copy(node)
        single.names = [alias]
        name = alias.asname or alias.name.partition(".")[0]
        if isinstance(node, ast.Import):
            may_have_effects = alias.name.partition(".")[0] not in sys.stdlib_module_names
        else:
            may_have_effects = bool(self._modules.children(self._modules.sources_of(node, self._file), alias.name))
        # An unused `from . import signals` is there for its effects, but an unused `import os` is a leftover.
        if name == "*" or (may_have_effects and name not in self._used_names):
            return Definition(self._file, DefinitionKind.STATEMENT, single, conditions=conditions)
        return Definition(self._file, DefinitionKind.IMPORT, single, name, conditions=conditions)

    def _other(self, node: ast.stmt, conditions: Conditions) -> Iterator[Definition]:
        routes = _RouteExtractor()
        if "urlpatterns" in self._used_names:
            node = routes.visit(copy.deepcopy(node))
        yield from (
            Definition(self._file, DefinitionKind.ROUTE, route, conditions=conditions) for route in routes.found
        )
        names = _assigned_names(node)
        is_only_routes = names == ["urlpatterns"] and ast.unparse(node).endswith("= []")
        if is_only_routes or names == ["__all__"]:
            return
        yield from (
            Definition(self._file, DefinitionKind.VARIABLE, node, name, conditions=conditions) for name in names
        )
        if not names:
            yield Definition(self._file, DefinitionKind.STATEMENT, node, conditions=conditions)


class _RouteExtractor(ast.NodeTransformer):
    """Takes the routes out of the lists in a statement."""

    def __init__(self) -> None:
        self.found: list[ast.expr] = []

    def visit_List(self, node: ast.List) -> ast.List:
        self.generic_visit(node)
        routes = [each for each in node.elts if isinstance(each, ast.Call) and last_name(each) in _ROUTE_FUNCTIONS]
        self.found += routes
        node.elts = [each for each in node.elts if each not in routes]
        return node


def _is_model(node: ast.ClassDef, models: Collection[str]) -> bool:
    if any(last_name(base) in models for base in node.bases):
        return True
    attributes = [member for member in node.body if isinstance(member, ast.Assign | ast.AnnAssign)]
    return any(_suggests_model(each) for part in (*node.bases, *attributes) for each in ast.walk(part))


def _suggests_model(node: ast.AST) -> bool:
    """``models.CharField`` suggests a model, unlike ``forms.CharField``."""
    is_field = isinstance(node, ast.Attribute) and last_name(node.value) == "models" and node.attr.endswith("Field")
    return is_field or last_name(node) in _MODEL_NAMES


def _assigned_names(node: ast.stmt) -> list[str]:
    """Return the names of an assignment. One to an attribute or an item has none, since it changes an object."""
    match node:
        case ast.Assign(targets=targets):
            parts = [part for target in targets for part in getattr(target, "elts", [target])]
        case ast.AnnAssign(target=target) | ast.AugAssign(target=target):
            parts = [target]
        case _:
            return []
    return list(map(last_name, parts)) if all(isinstance(part, ast.Name) for part in parts) else []

"""Compares two versions of a module by their syntax trees, so that comments and layout do not count."""

import ast
import warnings
from collections.abc import Sequence
from dataclasses import dataclass, field

Function = ast.FunctionDef | ast.AsyncFunctionDef

_WRAPPERS = frozenset(
    {"atomic", "cache", "cached_property", "classmethod", "dataclass", "lru_cache", "property", "staticmethod"}
    | {"asynccontextmanager", "contextmanager", "sync_to_async"}
)
"""Decorators that are known to register nothing."""


def parse(source: bytes) -> ast.Module | None:
    """Return the syntax tree, or None if this Python cannot run the source."""
    try:
        with warnings.catch_warnings(action="ignore"):  # the import gives the same ones
            return ast.parse(source)
    except (SyntaxError, ValueError):
        return None


def changed_functions(old: ast.Module, new: ast.Module) -> set[str] | None:
    """Return the qualified names of the functions that are new or different.

    Return None if anything else differs, since that takes effect without a call.
    """
    before = _Outline.of(old)
    after = _Outline.of(new)
    if before.statements != after.statements:
        return None
    if any(after.decorators.get(name) != decorators for name, decorators in before.decorators.items()):
        return None
    # An import may come and go with the uses of its name. Any other one redirects a name, or is there for its effects.
    if not (before.imports_only_for_itself(after) and after.imports_only_for_itself(before)):
        return None
    return {name for name, dumps in after.functions.items() if dumps != before.functions.get(name)}


def registering_decorators(node: Function | ast.ClassDef) -> list[ast.expr]:
    """Return the decorators that may hand a definition to code which calls it without its name."""
    return [each for each in node.decorator_list if last_name(each) not in _WRAPPERS]


def last_name(node: ast.AST) -> str:
    """Return ``b`` for ``b``, ``a.b`` and ``a.b()``, and an empty string for anything else."""
    match node:
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return name
        case ast.Call(func=function):
            return last_name(function)
    return ""


@dataclass
class _Outline:
    """The parts of a module that are compared."""

    used_names: set[str]
    functions: dict[str, list[str]] = field(default_factory=dict)
    """The definitions of the functions, by qualified name. A property and its setter share a name."""
    decorators: dict[str, list[str]] = field(default_factory=dict)
    """The decorators that may register a function, by its name."""
    imports: dict[str, list[str]] = field(default_factory=dict)
    """Where each name comes from."""
    statements: list[str] = field(default_factory=list)
    """All else that runs when the module is imported."""

    @classmethod
    def of(cls, module: ast.Module) -> "_Outline":
        outline = cls({node.id for node in ast.walk(module) if isinstance(node, ast.Name)})
        outline._add(module, prefix="")
        return outline

    def imports_only_for_itself(self, other: "_Outline") -> bool:
        """Return whether each import that the other version lacks is of a name that only this version uses."""
        names = {name for name, sources in self.imports.items() if sources != other.imports.get(name)}
        return names <= self.used_names - other.used_names

    def _add(self, scope: ast.Module | ast.ClassDef, prefix: str) -> None:
        for node in _without_docstring(scope):
            if isinstance(node, Function):
                self.functions.setdefault(prefix + node.name, []).append(ast.dump(node))
                self.decorators.setdefault(prefix + node.name, []).extend(_dumps(registering_decorators(node)))
            elif isinstance(node, ast.ClassDef):
                heading = _dumps([*node.decorator_list, *node.bases, *node.keywords])
                self.statements.append(f"class {prefix}{node.name}{heading}")
                self._add(node, f"{prefix}{node.name}.")
            elif isinstance(node, ast.Import | ast.ImportFrom) and not prefix:
                package = f"{'.' * node.level}{node.module or ''}:" if isinstance(node, ast.ImportFrom) else ""
                for alias in node.names:
                    self.imports.setdefault(alias.asname or alias.name, []).append(package + alias.name)
            else:
                self.statements.append(prefix + ast.dump(node))


def _without_docstring(scope: ast.Module | ast.ClassDef) -> Sequence[ast.stmt]:
    return scope.body if ast.get_docstring(scope) is None else scope.body[1:]


def _dumps(nodes: Sequence[ast.AST]) -> list[str]:
    return [ast.dump(node) for node in nodes]

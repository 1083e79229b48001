"""Compares two versions of a module by their syntax trees, so that comments and layout do not count."""

import ast
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

Function = ast.FunctionDef | ast.AsyncFunctionDef


def changed_functions(old: ast.Module, new: ast.Module) -> dict[Function, str] | None:
    """Return those of the new module, each with its qualified name.

    Return None if an edit may take effect without a call of one of them. That goes for a constant, an attribute of a
    class, or the removal of a function that nothing calls by its name, such as an override or a signal handler.
    """
    before, after = _Outline.of(old), _Outline.of(new)
    removed = [each for name, same in before.functions.items() if name not in after.functions for each in same]
    if before.statements != after.statements or any(each.decorator_list or each not in old.body for each in removed):
        return None
    has_other_imports = any(after.imports.get(name, source) != source for name, source in before.imports.items())
    return {
        function: name
        for name, same in after.functions.items()
        if has_other_imports or _dumps(same) != _dumps(before.functions.get(name, []))
        for function in same
    }


@dataclass
class _Outline:
    functions: dict[str, list[Function]] = field(default_factory=dict)
    """By qualified name. A property and its setter share theirs."""
    imports: dict[str, str] = field(default_factory=dict)
    """Where each name comes from."""
    statements: list[str] = field(default_factory=list)
    """All else that runs when the module is imported."""

    @classmethod
    def of(cls, module: ast.Module) -> "_Outline":
        outline = cls()
        outline._add(module, prefix="")
        return outline

    def _add(self, scope: ast.Module | ast.ClassDef, prefix: str) -> None:
        for node in _without_docstring(scope):
            if isinstance(node, Function):
                self.functions.setdefault(prefix + node.name, []).append(node)
            elif isinstance(node, ast.ClassDef):
                heading = _dumps([*node.decorator_list, *node.bases, *node.keywords])
                self.statements.append(f"class {prefix}{node.name}{heading}")
                self._add(node, f"{prefix}{node.name}.")
            elif isinstance(node, ast.Import | ast.ImportFrom) and not prefix and node.names[0].name != "*":
                self.imports.update(_bindings(node))
            else:
                self.statements.append(prefix + ast.dump(node))


def _bindings(node: ast.Import | ast.ImportFrom) -> Iterator[tuple[str, str]]:
    package = f"{'.' * node.level}{node.module or ''}:" if isinstance(node, ast.ImportFrom) else ""
    return ((alias.asname or alias.name, package + alias.name) for alias in node.names)


def _without_docstring(scope: ast.Module | ast.ClassDef) -> Sequence[ast.stmt]:
    return scope.body if ast.get_docstring(scope) is None else scope.body[1:]


def _dumps(nodes: Sequence[ast.AST]) -> list[str]:
    return [ast.dump(node) for node in nodes]

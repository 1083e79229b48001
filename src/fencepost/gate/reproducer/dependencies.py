"""Select the imports and definitions that some lines of code need, from the module in which those lines originate."""

import ast
import contextlib
import copy
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence

from fencepost.gate.reproducer.lines import parse, unparse
from fencepost.gate.reproducer.renaming import imported_name
from fencepost.gate.target.syntax import Definition, names_in

Import = ast.Import | ast.ImportFrom


def needed(statements: Sequence[ast.stmt], lines: Iterable[str]) -> list[str]:
    """Return the source of the statements that these lines need, with the imports first."""
    selected = select(statements, names_in(parse(lines)))
    imports = unparse(statement for statement in selected if isinstance(statement, Import))
    definitions = unparse(statement for statement in selected if not isinstance(statement, Import))
    return [*dict.fromkeys(imports), *definitions]


def select(statements: Sequence[ast.stmt], names: Iterable[str], required: Collection[ast.stmt] = ()) -> list[ast.stmt]:
    """Return copies of the ``required`` statements, and of those that they or the names need, in their order.

    Imports that are not required are reduced to the names that are used. Every definition of a name is kept, since a
    later one may be conditional, or use an earlier one.
    """
    definitions: defaultdict[str, list[ast.stmt]] = defaultdict(list)
    for statement in statements:
        for name in defined_names(statement):
            definitions[name].append(statement)
    used_names = set(names)
    pending = [*required, *(definition for name in used_names for definition in definitions[name])]
    copies: dict[ast.stmt, ast.stmt] = {}
    while pending:
        statement = pending.pop()
        if statement not in copies:
            copies[statement] = copy.deepcopy(statement)
            new_names = names_in(statement) | _names_in_quoted_annotations(statement)
            used_names |= new_names
            pending += [definition for name in new_names for definition in definitions[name]]

    selected: list[ast.stmt] = []
    for statement in statements:
        if isinstance(statement, Import) and statement not in required:
            reduced = copy.deepcopy(statement)
            # Any name may come from an ``import *``, so that is always kept.
            reduced.names = [alias for alias in reduced.names if imported_name(alias) in {*used_names, "*"}]
            if reduced.names:
                selected.append(reduced)
        elif statement in copies:
            selected.append(copies[statement])
    return selected


def defined_names(node: ast.AST) -> Iterator[str]:
    """Yield the names that a module-level statement defines, also within ``if``, ``try`` and the like."""
    match node:
        case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
            yield node.name
        case ast.Name(ctx=ast.Store()):
            yield node.id
        case ast.comprehension():  # its variables are local
            return
        case ast.alias():
            yield imported_name(node)
        case _:
            for child in ast.iter_child_nodes(node):
                yield from defined_names(child)


def is_main_guard(statement: ast.stmt) -> bool:
    """Return whether this is an ``if __name__ == "__main__":`` statement."""
    return isinstance(statement, ast.If) and ast.unparse(statement.test) == "__name__ == '__main__'"


def remove_annotations(tree: ast.AST) -> None:
    """Remove the annotations of functions in place. This is only for Fencepost's own code, which never reads them."""
    for node in ast.walk(tree):
        if isinstance(node, Definition):
            node.returns = None
        elif isinstance(node, ast.arg):
            node.annotation = None


def _names_in_quoted_annotations(statement: ast.stmt) -> set[str]:
    """Return the names that ``typing.get_type_hints`` would look up for annotations such as ``list["Item"]``."""
    annotations = [getattr(node, field, None) for node in ast.walk(statement) for field in ("annotation", "returns")]
    names = set()
    for annotation in filter(None, annotations):
        for node in ast.walk(annotation):
            if isinstance(node, ast.Constant) and isinstance(node.value, str):
                with contextlib.suppress(SyntaxError, ValueError):  # the value of a ``Literal`` can be any text
                    names |= names_in(ast.parse(node.value))
    return names

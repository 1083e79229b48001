"""The source of one function, and the edits that can be made to it."""

import ast
import sys
from collections.abc import Iterator
from itertools import accumulate, pairwise
from pathlib import Path
from typing import Self

from fencepost.base.call_sites import CallSite, CallStack
from fencepost.web.data.edits import SourceEdit, Splice, lines_of

_Definition = ast.FunctionDef | ast.AsyncFunctionDef
_Node = ast.stmt | ast.expr | ast.keyword
_Comprehension = ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp


class Function:
    """A function of the project, as its file has it."""

    def __init__(self, site: CallSite, source: str, module: ast.Module, node: _Definition) -> None:
        self.path = site.path
        self.name = site.function
        self.node = node
        self._source = source
        self._module = module
        self._lines = lines_of(source)
        self._offsets = [0, *accumulate(map(len, self._lines))]
        self._parents = {child: parent for parent in ast.walk(node) for child in ast.iter_child_nodes(parent)}

    @classmethod
    def at(cls, site: CallSite) -> Self | None:
        site = _outside_comprehensions(site)
        try:
            source = Path(site.path).read_bytes().decode()
            module = ast.parse(source)
        except OSError, SyntaxError, ValueError:
            return None
        for node in ast.walk(module):
            if isinstance(node, _Definition) and node.name == site.function.split(".")[-1] and spans(node, site.line):
                return cls(site, source, module, node)
        return None

    def line_in(self, stack: CallStack) -> int | None:
        """Return its line that leads to a step, if it has one."""
        sites = map(_outside_comprehensions, stack)
        return next((site.line for site in sites if (site.path, site.function) == (self.path, self.name)), None)

    def statement_at(self, line: int | None) -> ast.stmt | None:
        """Return the innermost statement with this line before which another one can be inserted."""
        found = [node for node in self._parents if isinstance(node, ast.stmt) and line and spans(node, line)]
        for node in reversed(found):
            if self._indentation(node).isspace() and not self.text_of(node).startswith(("elif ", "elif(")):
                return node
        return None

    def nodes_at(self, line: int) -> list[ast.expr]:
        return [node for node in self._parents if isinstance(node, ast.expr) and spans(node, line)]

    def names_at(self, line: int | None) -> list[ast.expr]:
        """Return the variables and attributes in a line. Whatever it calls is among them."""
        return [node for node in self.nodes_at(line or 0) if isinstance(node, ast.Name | ast.Attribute)]

    def ancestors(self, node: ast.AST) -> Iterator[ast.AST]:
        while node in self._parents:
            node = self._parents[node]
            yield node

    def always_reaches(self, first: ast.stmt, second: ast.stmt) -> bool:
        """Return whether only an exception from a call can keep the second statement from following the first."""
        around = {first, *self.ancestors(first)}
        exits = [each for each in self._parents if isinstance(each, ast.Return | ast.Raise | ast.Break | ast.Continue)]
        if first.lineno >= second.lineno or any(first.lineno <= each.lineno < second.lineno for each in exits):
            return False
        return not around.isdisjoint(self.block_of(second))

    def block_of(self, statement: ast.stmt) -> list[ast.stmt]:
        fields = (value for _, value in ast.iter_fields(self._parents[statement]))
        return next(value for value in fields if isinstance(value, list) and statement in value)

    def may_be_none(self, expression: str) -> bool:
        """Return whether the function tests an expression for its truth or for None."""
        for node, parent in self._parents.items():
            if isinstance(node, ast.Name | ast.Attribute) and ast.unparse(node) == expression:
                match parent:
                    case ast.If() | ast.IfExp() | ast.BoolOp() | ast.UnaryOp():
                        return True
                    case ast.Compare(comparators=[ast.Constant(value=None)]):
                        return True
        return False

    def may_skip(self, line: int, goal: int | None) -> bool:
        """Return whether the function may get to a later line, or else to its end, without the call in this line."""
        for node in self._parents:
            match node:
                case ast.Return() if goal is None and (node.end_lineno or node.lineno) < line:
                    return True
                case ast.BoolOp(op=ast.And()) | ast.IfExp() if spans(node, line):
                    return True
                case ast.If(test=test, body=body, orelse=orelse) if not spans(test, line):
                    for taken, other in ((body, orelse), (orelse, body)):
                        leaves = bool(other) and isinstance(other[-1], ast.Return | ast.Raise | ast.Continue)
                        if _has_line(taken, line) and not _has_line(taken, goal) and not leaves:
                            return True
                case ast.match_case(body=body) if _has_line(body, line) and not _has_line(body, goal):
                    return True
        return False

    def loops_around(self, line: int) -> list[ast.stmt | ast.expr]:
        """Return the loops that may repeat a line. A ``for`` statement evaluates its iterable only once."""
        loops: list[ast.stmt | ast.expr] = []
        for node in self._parents:
            if isinstance(node, ast.For | ast.AsyncFor) and _has_line(node.body, line):
                loops.append(node)
            if isinstance(node, ast.While | _Comprehension) and spans(node, line):
                loops.append(node)
        return loops

    def loops_repeating(self, node: ast.AST) -> list[ast.stmt | ast.expr]:
        """Return the loops that may evaluate a node more than once, including comprehensions and calls of ``map``."""
        path = [node, *self.ancestors(node)]
        loops: list[ast.stmt | ast.expr] = []
        for inner, outer in pairwise(path):
            match outer:
                case ast.For() | ast.AsyncFor() if inner in outer.body:
                    loops.append(outer)
                case ast.While() if inner not in outer.orelse:
                    loops.append(outer)
                case ast.ListComp() | ast.SetComp() | ast.DictComp() | ast.GeneratorExp():
                    if outer.generators[0].iter not in path:
                        loops.append(outer)
                case ast.Call(func=ast.Name(id="map"), args=[function, *_]) if inner is function:
                    loops.append(outer)
        return loops

    @property
    def parameters(self) -> dict[str, ast.expr | None]:
        """The default of each parameter that has a name, in their order."""
        arguments = self.node.args
        positional = [*arguments.posonlyargs, *arguments.args]
        missing = [None] * (len(positional) - len(arguments.defaults))
        names = [each.arg for each in (*positional, *arguments.kwonlyargs)]
        return dict(zip(names, [*missing, *arguments.defaults, *arguments.kw_defaults], strict=True))

    def assigns(self, name: str) -> bool:
        return bool(self._stores(name))

    def only_value_of(self, name: str) -> ast.expr | None:
        """Return the value of a local variable that is assigned in one place."""
        stores = self._stores(name)
        if len(stores) != 1 or name in self.parameters:
            return None
        assignment = self._parents[stores[0]]
        return assignment.value if isinstance(assignment, ast.Assign | ast.AnnAssign) else None

    def text_of(self, node: _Node) -> str:
        return self._source[self.start(node) : self.end(node)]

    def start(self, node: _Node) -> int:
        return self._offset(node.lineno, node.col_offset)

    def end(self, node: _Node) -> int:
        return self._offset(node.end_lineno or 0, node.end_col_offset or 0)

    def prepend(self, node: _Node, text: str) -> Splice:
        return Splice(self.start(node), self.start(node), text)

    def append(self, node: _Node, text: str) -> Splice:
        return Splice(self.end(node), self.end(node), text)

    def insert_before(self, statement: ast.stmt, *lines: str) -> Splice:
        """Insert lines above a statement and its comment."""
        index = statement.lineno - 1
        while index and self._lines[index - 1].startswith(f"{self._indentation(statement)}# "):
            index -= 1
        text = "".join(f"{self._indentation(statement)}{line}\n" for line in lines)
        return Splice(self._offsets[index], self._offsets[index], text)

    def move_after(self, statement: ast.stmt, other: ast.stmt) -> list[Splice]:
        start = self._offsets[statement.lineno - 1]
        end = self._offsets[statement.end_lineno or 0]
        target = self._offsets[other.end_lineno or 0]
        return [Splice(start, end, ""), Splice(target, target, self._source[start:end].replace("\r\n", "\n"))]

    def imported(self, module: str, name: str) -> tuple[str, list[Splice]]:
        """Return the name under which the function can use a member of a module, and any import that this takes."""
        earlier = [each for each in self._module.body if each.lineno < self.node.lineno]
        imports = [each for each in earlier if isinstance(each, ast.Import | ast.ImportFrom)]
        by_name = [each for each in imports if isinstance(each, ast.ImportFrom) and not each.level]
        is_there = any(each.module == module and name in map(ast.unparse, each.names) for each in by_name)
        if is_there and name not in _bound_in(self.node):
            return name, []
        line = f"from {module} import {name}"
        if name in _bound_in(self._module):
            name = f"{module.rpartition('.')[2]}_{name}"
            line += f" as {name}"
        siblings = [each for each in by_name if _section_of(str(each.module)) == _section_of(module)]
        if later := [each for each in siblings if str(each.module) > module]:
            return name, [self.insert_before(later[0], line)]
        docstring = earlier[:1] if ast.get_docstring(self._module) else []
        preceding = siblings or imports or docstring
        offset = self._offsets[preceding[-1].end_lineno or 0] if preceding else 0
        return name, [Splice(offset, offset, f"{line}\n")]

    def edit(self, line: int, instruction: str, *splices: Splice, caveats: tuple[str, ...] = ()) -> SourceEdit:
        return SourceEdit(CallSite(self.path, line, self.name), instruction, splices, self._source, caveats)

    def extend(self, node: ast.expr, text: str) -> SourceEdit | None:
        """Return the edit that appends a call to an expression. In ``a | b``, that would apply only to ``b``."""
        if not isinstance(node, ast.Name | ast.Attribute | ast.Call | ast.Subscript):
            return None
        instruction = f"add `{text}` after `{abbreviated(node)}`"
        return self.edit(node.end_lineno or node.lineno, instruction, self.append(node, text))

    def _stores(self, name: str) -> list[ast.Name]:
        names = [node for node in self._parents if isinstance(node, ast.Name)]
        return [node for node in names if node.id == name and isinstance(node.ctx, ast.Store)]

    def _indentation(self, statement: ast.stmt) -> str:
        return self._source[self._offsets[statement.lineno - 1] : self.start(statement)]

    def _offset(self, line: int, column: int) -> int:
        return self._offsets[line - 1] + len(self._lines[line - 1].encode()[:column].decode())  # `ast` counts bytes


def spans(node: _Node, line: int) -> bool:
    return node.lineno <= line <= (node.end_lineno or node.lineno)


def abbreviated(node: ast.expr) -> str:
    """Return an expression without the arguments of its calls."""
    match node:
        case ast.Call():
            return f"{abbreviated(node.func)}({'...' if node.args or node.keywords else ''})"
        case ast.Attribute():
            return f"{abbreviated(node.value)}.{node.attr}"
    return ast.unparse(node)


def call_of(statement: ast.stmt | None) -> ast.Call | None:
    """Return the call of which a statement consists, if its result is not used."""
    match statement:
        case ast.Expr(value=ast.Call() as call) | ast.Expr(value=ast.Await(value=ast.Call() as call)):
            return call
    return None


def _has_line(block: list[ast.stmt], line: int | None) -> bool:
    return line is not None and any(spans(statement, line) for statement in block)


def _section_of(module: str) -> str:
    package = module.partition(".")[0]
    return "" if package in sys.stdlib_module_names else package


def _outside_comprehensions(site: CallSite) -> CallSite:
    return site._replace(function=site.function.partition(".<locals>.<")[0])


def _bound_in(tree: ast.AST) -> Iterator[str]:
    for node in ast.walk(tree):
        match node:
            case ast.Name(id=name, ctx=ast.Store()) | ast.arg(arg=name):
                yield name
            case ast.FunctionDef() | ast.AsyncFunctionDef() | ast.ClassDef():
                yield node.name
            case ast.alias():
                yield node.asname or node.name

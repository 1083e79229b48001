"""Puts the body of a function in the place of its call, with the arguments put in."""

import ast
import contextlib
import inspect
import sys
import textwrap
from collections.abc import Hashable, Mapping
from typing import Any

from fencepost.model.base import Ticket


class Name(str):
    """A value that is known by its name only."""

    __slots__ = ()
    __repr__ = str.__str__


def parameters(function: Any) -> list[str]:
    """Their names. From Python 3.14 on, their types may be of modules that only a type checker imports."""
    if sys.version_info >= (3, 14):
        from annotationlib import Format  # noqa: PLC0415 - older versions have none

        return list(inspect.signature(function, annotation_format=Format.FORWARDREF).parameters)
    return list(inspect.signature(function).parameters)


def called(function: Any, values: Mapping[str, object]) -> str:
    """The call as it is."""
    awaited = "await " * inspect.iscoroutinefunction(function)
    return f"{awaited}{function.__name__}({', '.join(map(repr, values.values()))})"


def returns_nothing(function: Any) -> bool:
    """Whether it has no ``return`` with a value."""
    nodes = ast.walk(definition(function))
    return not any(isinstance(node, ast.Lambda) or (isinstance(node, ast.Return) and node.value) for node in nodes)


def inlined(function: Any, values: Mapping[str, object], result: str = "", ticket: Ticket | None = None) -> list[str]:
    """The lines of the function's body. What it returns gets the name ``result``; the object in it, that of the ticket.

    If neither is wanted, the last expression is left out if it only makes a reply of what the line before got.
    """
    defined = definition(function)
    name = f"t{ticket.number}" if ticket else result
    if not _can_be_inlined(defined, ticket):
        call = called(function, values)
        return [f"_, {name} = {call}" if ticket else f"{name} = {call}" if name else call]
    body = defined.body[ast.get_docstring(defined) is not None :]
    known = dict(values)
    if isinstance(body[-1], ast.Return) and (value := body.pop().value) is not None:
        if ticket:
            value = _SecondOfPair().visit(value)
        reads = names_in(value) & {*function.__code__.co_varnames} - {*values}
        if name and isinstance(value, ast.Name) and value.id not in values:
            known[value.id] = Name(name)
        elif name and not isinstance(value, ast.Constant):
            body.append(ast.Assign([ast.Name(name)], value, lineno=0))
        elif not body or next(iter(values)) in names_in(value) or (isinstance(value, ast.Call) and not reads):
            body.append(ast.Expr(value))
        elif reads and not any(names_in(target) & reads for target in getattr(body[-1], "targets", ())):
            return [called(function, values)]  # no line would show its reply
    used = {name for node in body for name in names_in(node)}
    stay = {name: value for name, value in function.__globals__.items() if name in used and isinstance(value, Hashable)}
    put_in = PutIn({name: value for name, value in stay.items() if can_be_written(value)} | known)
    return "\n".join(ast.unparse(put_in.visit(node)) for node in body).split("\n")


class _SecondOfPair(ast.NodeTransformer):
    """``found and (found.text, found)`` is the reply and the ticket: what is left is the ticket, or ``found``."""

    def visit_Tuple(self, node: ast.Tuple) -> ast.expr:
        return node.elts[1]

    def visit_BoolOp(self, node: ast.BoolOp) -> ast.AST:
        self.generic_visit(node)
        found, *_, ticket = node.values
        found = found.value if isinstance(found, ast.NamedExpr) else found
        return found if isinstance(ticket, ast.Constant) or ast.unparse(found) == ast.unparse(ticket) else node


def definition(function: Any) -> Any:
    return ast.parse(textwrap.dedent(inspect.getsource(function))).body[0]


def _can_be_inlined(function: ast.FunctionDef | ast.AsyncFunctionDef, ticket: Ticket | None) -> bool:
    """Whether it has no branches, returns only at its end, and shows the pair with the ticket, if there is one."""
    returns = [node for node in ast.walk(function) if isinstance(node, ast.Return)]
    if any(isinstance(each.value, ast.Constant) and each.value.value is not None for each in returns):
        return False  # the last line would seem to return what the function returns
    decides = any(isinstance(node, ast.Try | ast.If) for node in ast.walk(function))
    pairs = [node for each in returns for node in ast.walk(each) if isinstance(node, ast.Tuple)]
    return returns in ([], function.body[-1:]) and not decides and (bool(pairs) or not ticket)


def can_be_written(value: object) -> bool:
    try:
        return bool(ast.literal_eval(repr(value)) == value)
    except (ValueError, SyntaxError):
        return False


def names_in(tree: ast.AST) -> set[str]:
    return {node.id for node in ast.walk(tree) if isinstance(node, ast.Name)}


class _WithoutHooks(ast.NodeTransformer):
    """Calls as somebody makes them who has no ``reach``."""

    def visit_Call(self, node: ast.Call) -> ast.AST:
        node.keywords = [each for each in node.keywords if ast.unparse(each.value) != "reach"]
        return self.generic_visit(node)


class Untyped(_WithoutHooks):
    """A function without its types: who reads a failure needs fewer imports, not more."""

    def visit_FunctionDef(self, node: ast.FunctionDef | ast.AsyncFunctionDef) -> ast.AST:
        node.returns = None
        return self.generic_visit(node)

    visit_AsyncFunctionDef = visit_FunctionDef  # noqa: N815 - the name that ast calls

    def visit_arg(self, node: ast.arg) -> ast.AST:
        node.annotation = None
        return node


class PutIn(_WithoutHooks):
    """Puts known values in the place of their names, and works out what is made of nothing else."""

    def __init__(self, known: Mapping[str, object]) -> None:
        self.known = known

    def visit_Name(self, node: ast.Name) -> ast.AST:
        return _literal(self.known[node.id]) if node.id in self.known else node

    def visit_Call(self, node: ast.Call) -> ast.AST:
        names = names_in(node)
        if names and all(name in self.known and not isinstance(self.known[name], Name) for name in names):
            return _literal(eval(ast.unparse(node), {}, self.known))  # noqa: S307 - the adapter's own expression
        return super().visit_Call(node)

    def visit_JoinedStr(self, node: ast.JoinedStr) -> ast.AST:
        with contextlib.suppress(NameError):  # it names something that is not known yet, which may be called ``id``
            return _literal(eval(ast.unparse(self.generic_visit(node)), {"__builtins__": {}}))  # noqa: S307 - its own
        return node


def _literal(value: object) -> ast.expr:
    return ast.parse(repr(value), mode="eval").body

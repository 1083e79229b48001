"""Puts the body of a function in the place of its call, with the arguments put in."""

import ast
import contextlib
import copy
from collections.abc import Hashable, Mapping, Sequence
from typing import Any

from fencepost.model.base import Ticket
from fencepost.target.functions import CheckFunction, Definition


class Name(str):
    """A value that is known by its name only."""

    __slots__ = ()
    __repr__ = str.__str__


def called(function: CheckFunction, values: Sequence[object]) -> str:
    """The call as it is."""
    arguments, options = function.bind(values)
    words = [*map(repr, arguments), *(f"{name}={value!r}" for name, value in options.items())]
    awaited = "await " if function.is_coroutine else ""
    return f"{awaited}{function.name}({', '.join(words)})"


def returns_nothing(function: CheckFunction) -> bool:
    """Whether it is known to have no ``return`` with a value."""
    if not function.definition:
        return False
    nodes = ast.walk(function.definition)
    return not any(isinstance(node, ast.Lambda) or (isinstance(node, ast.Return) and node.value) for node in nodes)


def inlined(
    function: CheckFunction, given: Sequence[object], result: str = "", ticket: Ticket | None = None
) -> list[str]:
    """The lines of the function's body. What it returns gets the name ``result``; the object in it, that of the ticket.

    If neither is wanted, the last expression is left out if it only makes a reply of what the line before got.
    """
    defined = copy.deepcopy(function.definition)
    name = f"t{ticket.number}" if ticket else result
    has_all_values = len(given) == len(function.parameters)
    if not (defined and function.is_plain and has_all_values and _can_be_inlined(defined, ticket)):
        call = called(function, given)
        return [f"_, {name} = {call}" if ticket else f"{name} = {call}" if name else call]
    values = {parameter.name: value for parameter, value in zip(function.parameters, given, strict=True)}
    local_names = _bound_in(defined.body)
    body: list[Any] = defined.body[ast.get_docstring(defined) is not None :]
    known = dict(values)
    if isinstance(body[-1], ast.Return) and (value := body.pop().value) is not None:
        if ticket:
            value = _SecondOfPair().visit(value)
        reads = names_in(value) & local_names
        if name and isinstance(value, ast.Name) and value.id not in values:
            known[value.id] = Name(name)
        elif name and not isinstance(value, ast.Constant):
            body.append(ast.Assign([ast.Name(name)], value, lineno=0))
        elif not body or next(iter(values)) in names_in(value) or (isinstance(value, ast.Call) and not reads):
            body.append(ast.Expr(value))
        elif reads and not any(names_in(target) & reads for target in getattr(body[-1], "targets", ())):
            return [called(function, given)]  # no line would show its reply
    used = {name for node in body for name in names_in(node)} - local_names
    module = function.function.__globals__
    stay = {name: value for name, value in module.items() if name in used and isinstance(value, Hashable)}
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


def _bound_in(body: Sequence[ast.stmt]) -> set[str]:
    """The names that these statements assign or delete, or that an inner function has as parameters."""
    nodes = [node for statement in body for node in ast.walk(statement)]
    names = {node.id for node in nodes if isinstance(node, ast.Name) and not isinstance(node.ctx, ast.Load)}
    return names | {node.arg for node in nodes if isinstance(node, ast.arg)}


def _can_be_inlined(function: Definition, ticket: Ticket | None) -> bool:
    """Whether it has no branches, returns only at its end, and shows the pair with the ticket, if there is one."""
    parameters = {node.arg for node in ast.walk(function.args) if isinstance(node, ast.arg)}
    if parameters & _bound_in(function.body) or any(isinstance(node, ast.Global) for node in ast.walk(function)):
        return False  # a value cannot take the place of a name that is assigned
    returns = [node for node in ast.walk(function) if isinstance(node, ast.Return)]
    if any(isinstance(each.value, ast.Constant) and each.value.value is not None for each in returns):
        return False  # the last line would seem to return what the function returns
    decides = any(isinstance(node, ast.Try | ast.If) for node in ast.walk(function))
    pairs = [node for each in returns for node in ast.walk(each) if isinstance(node, ast.Tuple)]
    return returns in ([], function.body[-1:]) and not decides and (bool(pairs) or not ticket)


def can_be_written(value: object) -> bool:
    try:
        return bool(ast.literal_eval(repr(value)) == value)
    except (ValueError, SyntaxError, TypeError):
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

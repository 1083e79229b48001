"""Write a call of a function in the check file: as its body if that is one statement, and otherwise as a call."""

import ast
import copy
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass

from fencepost.gate.reproducer.literals import is_literal
from fencepost.gate.target.functions import CheckFunction
from fencepost.gate.target.syntax import Definition, contains, names_in


@dataclass(frozen=True)
class Expression:
    """Stands for a value that a reproducer computes when it runs, such as a handle. Its ``repr`` is its source."""

    source: str

    def __repr__(self) -> str:
        return self.source


def call_expression(function: CheckFunction, values: Sequence[object]) -> str:
    """Write an ordinary call of the function, awaited if necessary."""
    arguments, options = function.bind(values)
    sources = [repr(argument) for argument in arguments]
    sources += [f"{name}={value!r}" for name, value in options.items()]
    call = f"{function.name}({', '.join(sources)})"
    return f"await {call}" if function.is_coroutine else call


def synchronous_call(function: CheckFunction, values: Sequence[object]) -> str:
    """Like ``call_expression``, for a place outside of any event loop."""
    call = call_expression(function, values)
    return f"asyncio.run({call.removeprefix('await ')})" if function.is_coroutine else call


def as_expression(function: CheckFunction, values: Sequence[object]) -> str:
    """Write an expression that has the effect and the result of the call."""
    match _inlined(function, values):
        case ast.Return(value=ast.expr() as value):
            return ast.unparse(value)
    return call_expression(function, values)


def as_statement(function: CheckFunction, values: Sequence[object]) -> str:
    """Write a statement that has the effect of the call."""
    statement = _inlined(function, values)
    if statement is None or isinstance(statement, ast.Return):
        return as_expression(function, values)
    return ast.unparse(statement)


def can_inline(function: CheckFunction) -> bool:
    """Return whether the body is one simple statement that means the same outside of its function."""
    if function.definition is None or not function.is_plain:
        return False
    body = _without_docstring(function.definition)
    if len(body) != 1 or contains(body[0], ast.NamedExpr, ast.Yield, ast.YieldFrom):
        return False
    if _bound_names(body[0]) & {parameter.name for parameter in function.parameters}:
        return False  # a value cannot replace a name that is bound again
    match body[0]:
        case ast.Return() | ast.Expr():
            return True
        case ast.Assign(targets=[target]) | ast.Delete(targets=[target]) | ast.AugAssign(target=target):
            return isinstance(target, ast.Attribute | ast.Subscript)
    return False


def _inlined(function: CheckFunction, values: Sequence[object]) -> ast.stmt | None:
    """Return the body with the arguments and the constants of the check file filled in, if it can be inlined."""
    if function.definition is None or not can_inline(function) or len(values) != len(function.parameters):
        return None
    (statement,) = copy.deepcopy(_without_docstring(function.definition))
    function_globals = function.function.__globals__
    known = {}
    for name in (names_in(statement) - _bound_names(statement) - function.rebound_globals) & function_globals.keys():
        value = function_globals[name]
        # A mutable global, such as a list, may be shared between calls: it has to keep its name.
        if isinstance(value, Hashable) and is_literal(value):
            known[name] = value
    known.update(zip((parameter.name for parameter in function.parameters), values, strict=True))
    inlined: ast.stmt = Substitution(known).visit(statement)
    return inlined


def _without_docstring(definition: Definition) -> list[ast.stmt]:
    if ast.get_docstring(definition) is None:
        return definition.body
    return definition.body[1:]


def _bound_names(statement: ast.stmt) -> set[str]:
    """Return the variables of the comprehensions and lambdas in a statement."""
    names = set()
    for node in ast.walk(statement):
        if isinstance(node, ast.Name) and not isinstance(node.ctx, ast.Load):
            names.add(node.id)
        elif isinstance(node, ast.arg):
            names.add(node.arg)
    return names


class Substitution(ast.NodeTransformer):
    """Replaces names by their values, and evaluates the calls and f-strings that consist only of known values."""

    def __init__(self, values: Mapping[str, object]) -> None:
        self._values = values

    def visit_Name(self, node: ast.Name) -> ast.AST:
        if node.id in self._values:
            return _node_for(self._values[node.id])
        return node

    def visit_Call(self, node: ast.Call) -> ast.AST:
        names = names_in(node)
        if names and all(self._is_known(name) for name in names):  # such as job.encode()
            return _node_for(eval(ast.unparse(node), {}, self._values))  # noqa: S307 - code from the check file
        return self.generic_visit(node)

    def visit_JoinedStr(self, node: ast.JoinedStr) -> ast.AST:
        self.generic_visit(node)
        try:
            # Without builtins, a local variable called "id" raises NameError instead of resolving to the function.
            text = eval(ast.unparse(node), {"__builtins__": {}})  # noqa: S307 - code from the check file
        except NameError:
            return node
        return _node_for(text)

    def _is_known(self, name: str) -> bool:
        return name in self._values and not isinstance(self._values[name], Expression)


def _node_for(value: object) -> ast.expr:
    return ast.parse(repr(value), mode="eval").body

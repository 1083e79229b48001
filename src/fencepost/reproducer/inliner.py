"""Replace a call of a function in the check file by the function's body, with the arguments filled in."""

import ast
import copy
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from fencepost.model.base import Ticket
from fencepost.reproducer.literals import is_literal
from fencepost.target.functions import CheckFunction
from fencepost.target.syntax import Definition, contains, names_in

HOOK_FUNCTION = "reach"
"""The name of ``failpoints.reach``, which a check file can pass to the code under test. A reproducer leaves it out."""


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


def inline(
    function: CheckFunction, values: Sequence[object], *, assign_to: str | None = None, ticket: Ticket | None = None
) -> list[str]:
    """Write the body of the function for these arguments, or an ordinary call if the body would be misleading.

    The return value is assigned to ``assign_to``. With a ``ticket``, the function returns a pair, and the second item
    is assigned to the name of the ticket.
    """
    if ticket is not None:
        assign_to = repr(ticket)
    if function.definition and _can_inline(function, function.definition, values, returns_pair=ticket is not None):
        parameter_names = [parameter.name for parameter in function.parameters]
        body = _Body(function.definition, dict(zip(parameter_names, values, strict=True)))
        if body.replace_return(assign_to, returns_pair=ticket is not None):
            return body.lines(function.function.__globals__)
        return [call_expression(function, values)]

    call = call_expression(function, values)
    if ticket is not None:
        return [f"_, {assign_to} = {call}"]
    if assign_to is not None:
        return [f"{assign_to} = {call}"]
    return [call]


def _can_inline(
    function: CheckFunction, definition: Definition, values: Sequence[object], *, returns_pair: bool
) -> bool:
    """Return whether the body is straight-line code that means the same outside of its function."""
    if not function.is_plain or len(values) != len(function.parameters) or not _without_docstring(definition):
        return False
    if contains(definition, ast.If, ast.Try, ast.Global):
        return False
    parameter_names = {node.arg for node in ast.walk(definition.args) if isinstance(node, ast.arg)}
    if parameter_names & _local_names(definition.body):
        return False  # a value cannot take the place of a name that is assigned to

    returns = [node for node in ast.walk(definition) if isinstance(node, ast.Return)]
    if not returns:
        return not returns_pair
    if returns != [definition.body[-1]]:
        return False
    final_return = returns[0]
    if isinstance(final_return.value, ast.Constant) and final_return.value.value is not None:
        return False  # the comment with the result would end up on a line that does not produce it
    return not returns_pair or contains(final_return, ast.Tuple)


def _without_docstring(definition: Definition) -> list[ast.stmt]:
    if ast.get_docstring(definition) is None:
        return definition.body
    return definition.body[1:]


def _local_names(statements: Sequence[ast.stmt]) -> set[str]:
    """Return the names that these statements assign or delete, and the parameters of their inner functions."""
    names = set()
    for statement in statements:
        for node in ast.walk(statement):
            if isinstance(node, ast.Name) and not isinstance(node.ctx, ast.Load):
                names.add(node.id)
            elif isinstance(node, ast.arg):
                names.add(node.arg)
    return names


class _Body:
    """A copy of a function's body, which is rewritten for use in a reproducer."""

    def __init__(self, definition: Definition, arguments: Mapping[str, object]) -> None:
        self._statements = copy.deepcopy(_without_docstring(definition))
        self._locals = _local_names(definition.body)
        self._arguments = arguments
        self._renamed: dict[str, Expression] = {}

    def replace_return(self, assign_to: str | None, *, returns_pair: bool) -> bool:
        """Turn a final ``return`` into an assignment, an expression or nothing.

        Return False if the last line would then have nothing to do with the result.
        """
        last = self._statements[-1]
        if not isinstance(last, ast.Return):
            return True
        self._statements.pop()
        if last.value is None:
            return True
        value = _SecondOfPair().visit(last.value) if returns_pair else last.value

        if assign_to and isinstance(value, ast.Name) and value.id not in self._arguments:
            self._renamed[value.id] = Expression(assign_to)  # "q = connect()" rather than "con = connect(); q = con"
        elif assign_to and not isinstance(value, ast.Constant):
            self._statements.append(ast.Assign([ast.Name(assign_to)], value, lineno=0))  # unparse needs a lineno
        elif not self._statements or self._does_work(value):
            self._statements.append(ast.Expr(value))
        else:
            return self._last_statement_produces(value)
        return True

    def _does_work(self, value: ast.expr) -> bool:
        """Return whether a returned expression may use the storage, rather than just reformat an earlier result."""
        handle_name = next(iter(self._arguments))
        if handle_name in names_in(value):
            return True
        return isinstance(value, ast.Call) and not names_in(value) & self._locals

    def _last_statement_produces(self, value: ast.expr) -> bool:
        """Return whether the expression reads a variable that the last statement assigns, or reads no locals at all."""
        locals_read = names_in(value) & self._locals
        if not locals_read:
            return True
        targets = getattr(self._statements[-1], "targets", ())
        return any(names_in(target) & locals_read for target in targets)

    def lines(self, function_globals: Mapping[str, Any]) -> list[str]:
        """Return the source, with the arguments and the constants of the check file filled in."""
        constants = {}
        for statement in self._statements:
            for name in (names_in(statement) - self._locals) & function_globals.keys():
                value = function_globals[name]
                # A mutable global, such as a list, may be shared between calls: it has to keep its name.
                if isinstance(value, Hashable) and is_literal(value):
                    constants[name] = value
        substitution = Substitution({**constants, **self._arguments, **self._renamed})
        source = "\n".join(ast.unparse(substitution.visit(statement)) for statement in self._statements)
        return source.split("\n")


class _SecondOfPair(ast.NodeTransformer):
    """Reduces an expression for ``(result, object)`` to one for the object.

    ``found and (found.text, found)`` becomes ``found``.
    """

    def visit_Tuple(self, node: ast.Tuple) -> ast.expr:
        return node.elts[1]

    def visit_BoolOp(self, node: ast.BoolOp) -> ast.expr:
        self.generic_visit(node)
        condition = node.values[0]
        second = node.values[-1]
        if isinstance(condition, ast.NamedExpr):
            condition = condition.value
        if isinstance(second, ast.Constant) or ast.unparse(condition) == ast.unparse(second):
            return condition
        return node


class WithoutHooks(ast.NodeTransformer):
    """Removes the keyword arguments that pass Fencepost's hook function to the code under test."""

    def visit_Call(self, node: ast.Call) -> ast.AST:
        node.keywords = [keyword for keyword in node.keywords if ast.unparse(keyword.value) != HOOK_FUNCTION]
        return self.generic_visit(node)


class Substitution(WithoutHooks):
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
        return super().visit_Call(node)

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

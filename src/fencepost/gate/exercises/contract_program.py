"""Runs a program of a contract statement by statement, and compares each result with what the contract expects.

The comment after a statement is its *expectation*: the value that it must return, or ``raises NAME``. A statement
without a comment must not raise. A loop that contains expectations or assertions is unrolled, so that the reproducer
shows only the iteration that failed.
"""

import ast
import copy
import tokenize
from collections.abc import Iterable, Mapping
from io import StringIO
from typing import Any

from fencepost.gate.exercises.contract import Contract
from fencepost.gate.exercises.problems import AssertionFailed, StatementProblem, UnexpectedError, UnexpectedValue
from fencepost.gate.reproducer.dependencies import needed
from fencepost.gate.reproducer.inliner import Expression, Substitution
from fencepost.gate.violations.violation import Listing, Violation
from fencepost.model.base import Raised
from fencepost.model.comparison import same_result

RAISES = "raises "
SUPPRESS = "contextlib.suppress(BaseException)"  # an expectation has only a name, which need not be in scope
LAST_VALUE = "_"
"""The variable of the program in which a computed value is kept, so that its expression is not evaluated twice."""


class ContractProgram:
    """One program of a contract. It can use the ``modules`` by their names without importing them."""

    def __init__(self, text: str, contract: Contract, modules: Mapping[str, object]) -> None:
        self._contract = contract
        self._statements = ast.parse(text).body
        self._expectations = _trailing_comments(text)
        self._imports = [f"import {name}" for name in modules]
        # Some programs start a Python process. The sandbox allows that if the caller's ``__name__`` is in Fencepost.
        self._namespace = {"__name__": __name__, **modules}
        self._executed: list[ast.stmt] = []

    def run(self) -> None:
        """Raise ``Violation`` at the first statement that does not do what it must."""
        exec(self._contract.compiled_helpers, self._namespace)  # noqa: S102 - our own contract
        self._run_statements(self._statements)

    def _run_statements(self, statements: Iterable[ast.stmt]) -> None:
        for statement in statements:
            if isinstance(statement, ast.For) and self._has_expectations(statement):
                self._unroll(statement)
                continue
            if problem := self._execute(statement):
                self._executed.append(statement)
                raise Violation(problem, layout=_listing(self._reproducer(), problem))
            self._executed.append(self._as_it_passes(statement))

    def _as_it_passes(self, statement: ast.stmt) -> ast.stmt:
        """Let the reproducer go on after a statement that is meant to raise. That statement may have an effect."""
        if not self._comment_on(statement).startswith(RAISES):
            return statement
        suppress = ast.withitem(ast.parse(SUPPRESS, mode="eval").body)
        return ast.fix_missing_locations(ast.With([suppress], [statement]))

    def _comment_on(self, statement: ast.stmt) -> str:
        return self._expectations.get(statement.end_lineno or statement.lineno, "")

    def _reproducer(self) -> tuple[str, ...]:
        source = "\n".join(map(ast.unparse, self._executed))
        helpers = [*ast.parse("import contextlib").body, *self._contract.helpers]
        return (*self._imports, *needed(helpers, [source]), *source.splitlines())

    def _has_expectations(self, loop: ast.For) -> bool:
        lines = range(loop.lineno, (loop.end_lineno or loop.lineno) + 1)
        has_comments = any(line in self._expectations for line in lines)
        return has_comments or any(isinstance(statement, ast.Assert) for statement in loop.body)

    def _unroll(self, loop: ast.For) -> None:
        executed_before = len(self._executed)
        for item in self._items(loop.iter):
            del self._executed[executed_before:]  # the previous iteration passed, so leave it out of the reproducer
            pairs = [(loop.target, item)]
            if isinstance(loop.target, ast.Tuple) and isinstance(item, ast.Tuple):
                pairs = list(zip(loop.target.elts, item.elts, strict=True))
            substitution = Substitution({ast.unparse(name): Expression(ast.unparse(value)) for name, value in pairs})
            self._run_statements(map(substitution.visit, copy.deepcopy(loop.body)))

    def _items(self, iterable: ast.expr) -> list[ast.expr]:
        """Return the items of a loop as expressions. The items of a literal tuple or list keep their source form."""
        if isinstance(iterable, ast.Tuple | ast.List):
            return iterable.elts
        return [ast.parse(repr(value), mode="eval").body for value in self._evaluate(iterable)]

    def _execute(self, statement: ast.stmt) -> StatementProblem | None:
        """Run a statement. Return the problem if it does not do what the contract expects."""
        try:
            match statement:
                case ast.Expr() | ast.Assign():
                    return self._execute_with_expectation(statement)
                case ast.Assert(test=ast.Compare() as comparison):
                    return self._assert_comparison(statement, comparison)
                case ast.Assert(test=test):
                    return None if self._evaluate(test) else AssertionFailed(_one_line(statement))
                case _:
                    self._run_node(statement)
                    return None
        except BaseException as error:  # noqa: BLE001 - whatever the solution raises is a result, even SystemExit
            return UnexpectedError(_one_line(statement), type(error).__name__, str(error))

    def _execute_with_expectation(self, statement: ast.Expr | ast.Assign) -> StatementProblem | None:
        comment = self._comment_on(statement)
        expected_error = comment.removeprefix(RAISES) if comment.startswith(RAISES) else None
        # Reformat the value, so that it is quoted like the ``repr`` that it is shown next to.
        expected_value = ast.unparse(ast.parse(comment, mode="eval")) if comment and not expected_error else None
        try:
            value = self._evaluate(statement.value)
        except BaseException as error:  # noqa: BLE001 - whatever the solution raises is a result, even SystemExit
            if any(cls.__name__ == expected_error for cls in type(error).__mro__):
                return None
            error_type = type(error).__name__
            return UnexpectedError(_one_line(statement), error_type, str(error), expected_error, expected_value)

        self._namespace[LAST_VALUE] = value
        if isinstance(statement, ast.Assign):
            self._run_node(ast.Assign(statement.targets, ast.Name(LAST_VALUE, ast.Load())))
        if expected_error or (expected_value and not same_result(value, self._evaluate_text(expected_value))):
            return UnexpectedValue(_one_line(statement), repr(value), expected_error, expected_value)
        return None

    def _assert_comparison(self, statement: ast.stmt, comparison: ast.Compare) -> AssertionFailed | None:
        left = self._evaluate(comparison.left)
        self._namespace[LAST_VALUE] = left
        if self._evaluate(ast.Compare(ast.Name(LAST_VALUE, ast.Load()), comparison.ops, comparison.comparators)):
            return None
        # In ``item in container``, the container comes from the solution, so show that instead of the left side.
        is_membership = isinstance(comparison.ops[0], ast.In | ast.NotIn)
        actual = self._evaluate(comparison.comparators[0]) if is_membership else left
        return AssertionFailed(_one_line(statement), repr(actual))

    def _evaluate_text(self, text: str) -> object:
        return self._evaluate(ast.parse(text, mode="eval").body)

    def _evaluate(self, expression: ast.expr) -> Any:
        code = compile(ast.fix_missing_locations(ast.Expression(expression)), "<contract>", "eval")
        return eval(code, self._namespace)  # noqa: S307 - our own contract

    def _run_node(self, statement: ast.stmt) -> None:
        code = compile(ast.fix_missing_locations(ast.Module([statement], [])), "<contract>", "exec")
        exec(code, self._namespace)  # noqa: S102 - our own contract


def _trailing_comments(text: str) -> dict[int, str]:
    """Return the comments that follow code, by line."""
    comments = {}
    for token in tokenize.generate_tokens(StringIO(text).readline):
        line, column = token.start
        if token.type == tokenize.COMMENT and token.line[:column].strip():
            comments[line] = token.string.lstrip("# ")
    return comments


def _one_line(statement: ast.stmt) -> str:
    return " ".join(ast.unparse(statement).split())


def _listing(lines: tuple[str, ...], problem: StatementProblem) -> Listing:
    """Return the reproducer, with the outcome of its last statement."""
    if isinstance(problem, AssertionFailed):
        return Listing(lines, Raised(AssertionError.__name__), "no exception")
    expected = problem.expected_error or problem.expected_value or "no exception"
    if isinstance(problem, UnexpectedValue):
        return Listing(lines, problem.value, expected)
    return Listing(lines, Raised(problem.error_type, problem.message), expected)

"""A contract is a Markdown file: a heading for each clause, and below it programs that show what it asks.

A clause reads like this::

    ### lease-end must: A lease is over at `lease_until` itself

    Step 5 of the exercise. Also tried by: `finish`, `crowd`.

    ```python
    con = worker.open_queue("queue.db")
    worker.enqueue(con, {"id": "a", "qty": 5}, 0, 50000)  # True
    ticket = worker.claim(con, "w", 0, 100)
    for late in (100, 101, 9999):
        worker.finish(con, ticket, "ok", late)  # False
    ```

The comment behind a statement is what it must return, or ``raises NAME``. A statement without one must raise nothing.
A loop with such comments, or assertions, is unrolled: a failure shows the one turn that failed. A program in front of
the first clause defines functions that the others use; a failure shows those that it needs.
"""

import ast
import pickle
import re
import tokenize
from collections.abc import Iterable, Sequence
from functools import cache
from io import StringIO
from pathlib import Path
from types import CodeType
from typing import Any, NamedTuple

from fencepost.errors import Clause, Violation
from fencepost.model.base import same
from fencepost.reproducer.dependencies import needed
from fencepost.reproducer.inliner import Name, PutIn

HEADING = re.compile(r"### (?P<name>[\w-]+) (?P<force>must|advice): (?P<sentence>.+)")
PROGRAM = re.compile(r"^```python\n(.*?)^```$", re.DOTALL | re.MULTILINE)
list(tokenize.generate_tokens(StringIO("0").readline))  # gets ready, which takes long, before this process is copied


class Contract(NamedTuple):
    """``tools``: statements in front of the first clause, which define what programs of several clauses use."""

    tools: Sequence[ast.stmt]
    compiled: CodeType
    clauses: tuple[Clause, ...]


@cache
def read(path: Path) -> Contract:
    """The contract in this file."""
    preface, *parts = re.split(r"^(?=###? )", path.read_text(encoding="utf-8"), flags=re.MULTILINE)
    clauses = (_clause(path, *part.split("\n", 1)) for part in parts if part.startswith("### "))
    tools = ast.parse("\n".join(PROGRAM.findall(preface)))
    return Contract(tools.body, compile(tools, "<contract>", "exec"), tuple(clauses))


def _clause(path: Path, heading: str, rest: str = "") -> Clause:
    if not (found := HEADING.fullmatch(heading)):
        raise ValueError(f"{path.name}: {heading!r} is not of the form '### NAME must: SENTENCE' or '... advice: ...'")
    return Clause._make([*found.groups(), PROGRAM.sub("", rest).strip(), tuple(PROGRAM.findall(rest))])


class Program:
    """A program of a clause. ``run`` raises Wrong at the first statement that does not do what it must."""

    def __init__(self, text: str, contract: Contract, names: dict[str, Any]) -> None:
        self.tools, self.statements, self.done = contract.tools, ast.parse(text).body, list[ast.stmt]()
        self.names, self.imports = names, [f"import {name}" for name in names]
        exec(contract.compiled, names)  # noqa: S102 - our own contract
        self.expected = {
            token.start[0]: token.string.lstrip("# ")
            for token in tokenize.generate_tokens(StringIO(text).readline)
            if token.type == tokenize.COMMENT and token.line[: token.start[1]].strip()
        }

    def run(self, statements: Iterable[ast.stmt] | None = None) -> None:
        for statement in statements or self.statements:
            if isinstance(statement, ast.For) and self._expects(statement):
                self._unroll(statement)
                continue
            self.done.append(statement)
            if difference := self._difference(statement):
                told, lines = " ".join(ast.unparse(statement).split()), "\n".join(map(ast.unparse, self.done))
                raise Violation(
                    f"{told} {difference}", [*self.imports, *needed(self.tools, [lines]), *lines.splitlines()]
                )

    def _expects(self, loop: ast.For) -> bool:
        """Whether something is said of each turn."""
        lines = range(loop.lineno, (loop.end_lineno or 0) + 1)
        return any(line in self.expected for line in lines) or any(isinstance(each, ast.Assert) for each in loop.body)

    def _unroll(self, loop: ast.For) -> None:
        """Each turn in place of the loop; a program that fails has only the turn that did."""
        before = len(self.done)
        for turn in self._turns(loop.iter):
            del self.done[before:]
            names, values = [loop.target], [turn]
            if isinstance(loop.target, ast.Tuple) and isinstance(turn, ast.Tuple):
                names, values = loop.target.elts, turn.elts
            put_in = PutIn({ast.unparse(name): Name(ast.unparse(it)) for name, it in zip(names, values, strict=True)})
            self.run(map(put_in.visit, pickle.loads(pickle.dumps(loop.body))))  # noqa: S301 - a quick deep copy

    def _turns(self, values: ast.expr) -> list[ast.expr]:
        """What the loop goes through, as it is written there if it is."""
        if isinstance(values, ast.Tuple | ast.List):
            return values.elts
        return [ast.parse(repr(value), mode="eval").body for value in self._value(values)]

    def _difference(self, statement: ast.stmt) -> str:
        """How what the statement does differs from what it must do; empty if it does not."""
        try:
            match statement:
                case ast.Expr() | ast.Assign():
                    return self._compared(statement)
                case ast.Assert(test=ast.Compare(left=left, ops=ops, comparators=others)):
                    got = self.names["_"] = self._value(left)
                    holds = self._value(ast.Compare(ast.Name("_", ast.Load()), ops, others))
                    there = self._value(others[0]) if isinstance(ops[0], ast.In | ast.NotIn) else got
                    return "" if holds else f"does not hold: it is {there!r}"
                case ast.Assert(test=test):
                    return "" if self._value(test) else "does not hold"
            self._value(statement)
        except BaseException as raised:  # noqa: BLE001 - whatever it is, it is what the statement did
            return f"raises {type(raised).__name__}({raised}), must not"
        return ""

    def _compared(self, statement: ast.Expr | ast.Assign) -> str:
        """The same for one that may have a comment: what it returns is compared, or what it raises."""
        expected = self.expected.get(statement.end_lineno or 0, "")
        error = expected.removeprefix("raises ") if expected.startswith("raises ") else ""
        must = f"must raise {error}" if error else f"must return {expected}" if expected else "must not"
        try:
            got = self.names["_"] = self._value(statement.value)
        except BaseException as raised:  # noqa: BLE001 - as above
            right = error in {kind.__name__ for kind in type(raised).__mro__}
            return "" if right else f"raises {type(raised).__name__}({raised}), {must}"
        if isinstance(statement, ast.Assign):
            self._value(ast.Assign(statement.targets, ast.Name("_", ast.Load())))
        if error or (expected and not same(got, self._value(ast.parse(expected, mode="eval").body))):
            return f"returns {got!r}, {must}"
        return ""

    def _value(self, node: Any) -> Any:
        """That of an expression; a statement is only run."""
        tree, mode = (ast.Expression(node), "eval") if isinstance(node, ast.expr) else (ast.Module([node], []), "exec")
        return eval(compile(ast.fix_missing_locations(tree), "<contract>", mode), self.names)  # noqa: S307 - our own

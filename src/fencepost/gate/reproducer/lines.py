"""Small transformations of Python source code, given as a list of lines."""

import ast
from collections.abc import Iterable, Sequence

from fencepost.gate.target.syntax import contains

INDENT = "    "

ENTER_TEMPORARY_DIRECTORY = "os.chdir(tempfile.mkdtemp())"
"""A check runs in a scratch directory. So must its reproducer, or a relative path would reach the user's own files."""


def parse(lines: Iterable[str]) -> ast.Module:
    return ast.parse("\n".join(lines))


def preamble_length(module: ast.Module) -> int:
    """Return how many lines must stay at the top of a program: its docstring, and its imports from ``__future__``."""
    length = 0
    for index, statement in enumerate(module.body):
        is_docstring = index == 0 and ast.get_docstring(module) is not None
        if not is_docstring and not (isinstance(statement, ast.ImportFrom) and statement.module == "__future__"):
            break
        length = statement.end_lineno or 0
    return length


def unparse(statements: Iterable[ast.AST]) -> list[str]:
    return [line for statement in statements for line in ast.unparse(statement).split("\n")]


def indented(lines: Iterable[str]) -> list[str]:
    return [INDENT + line if line else line for line in lines]


def paragraphs(*groups: Sequence[str]) -> list[str]:
    """Join groups of lines, with a blank line between any two that are not empty."""
    lines: list[str] = []
    for group in groups:
        if lines and group:
            lines.append("")
        lines += group
    return lines


def awaits(lines: Iterable[str]) -> bool:
    """Return whether these lines await anything, even within a function that they define."""
    return contains(parse(lines), ast.Await, ast.AsyncWith)


def define_function(name: str, body: Sequence[str], parameter: str = "") -> list[str]:
    """Define a function, as a coroutine function if necessary."""
    keyword = "async def" if awaits(body) else "def"
    has_statements = bool(parse(body).body)
    return [f"{keyword} {name}({parameter}):", *indented(body if has_statements else [*body, "pass"])]


def suppressing_errors(lines: Iterable[str]) -> list[str]:
    """Wrap the lines so that the program continues after an exception."""
    return ["with contextlib.suppress(Exception):", *indented(lines)]


def finally_running(lines: Sequence[str], cleanup: Sequence[str]) -> list[str]:
    """Wrap the lines so that the cleanup follows them, even after an exception."""
    if not cleanup:
        return list(lines)
    return ["try:", *indented(lines), "finally:", *indented(cleanup)]

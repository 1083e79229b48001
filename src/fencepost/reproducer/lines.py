"""Small transformations of Python source code, given as a list of lines."""

import ast
import contextlib
import io
import tokenize
from collections.abc import Iterable, Sequence

from fencepost.target.syntax import contains
from fencepost.timeline import ERROR_PREFIX

INDENT = "    "

COMMENT_SEPARATOR = "  # "
"""Stands between a call and the comment that gives its result."""


def parse(lines: Iterable[str]) -> ast.Module:
    return ast.parse("\n".join(lines))


def indented(lines: Iterable[str]) -> list[str]:
    return [INDENT + line for line in lines]


def awaits(lines: Iterable[str]) -> bool:
    """Return whether these lines await anything, even within a function that they define."""
    return contains(parse(lines), ast.Await, ast.AsyncWith)


def define_function(name: str, body: Sequence[str]) -> list[str]:
    """Define a function without parameters, as a coroutine function if necessary. An empty body defines nothing."""
    if not body:
        return []
    keyword = "async def" if awaits(body) else "def"
    return [f"{keyword} {name}():", *indented(body)]


def suppressing_errors(lines: Iterable[str]) -> list[str]:
    """Wrap the lines so that the program continues after an exception."""
    return ["with contextlib.suppress(Exception):", *indented(lines)]


def printing_errors(lines: Iterable[str]) -> list[str]:
    """Wrap the lines so that the program prints an exception and continues."""
    return ["try:", *indented(lines), "except Exception as error:", f"{INDENT}print(repr(error))"]


def split_comment(line: str) -> tuple[str, str]:
    """Return the code of a line and the text of its comment, which may be empty. A ``#`` in a string is code."""
    with contextlib.suppress(tokenize.TokenError):  # the line may be only a part of a statement
        for token in tokenize.generate_tokens(io.StringIO(line).readline):
            if token.type == tokenize.COMMENT:
                _, column = token.start
                return line[:column].rstrip(), token.string.removeprefix("# ")
    return line, ""


def printing_result(lines: Sequence[str]) -> list[str]:
    """Return the lines, changed so that they print the result of the last line.

    This works if the last line is an assignment, or an expression with its result in a comment. Otherwise, or if the
    comment says that the call raises, the lines are returned unchanged.
    """
    if not lines:
        return []
    code, comment = split_comment(lines[-1])
    if comment.startswith(ERROR_PREFIX):
        return list(lines)
    try:
        statements = ast.parse(code).body
    except SyntaxError:  # the line is indented: it is the end of a compound statement
        return list(lines)
    match statements:
        case [ast.Assign(targets=[target])]:
            return [*lines, f"print({ast.unparse(target)})"]
        case [ast.Expr()] if comment:
            return [*lines[:-1], f"print({code}){COMMENT_SEPARATOR}{comment}"]
    return list(lines)

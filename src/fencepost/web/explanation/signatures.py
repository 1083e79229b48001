"""Tells from the source whether a line is the signature of a function."""

import ast
import functools
import linecache

from fencepost.program.call_sites import CallSite


def is_definition(site: CallSite) -> bool:
    """Return whether a line has the ``def`` of a function, and nothing of its body."""
    function = _function_at(site)
    return function is not None and site.line < function.body[0].lineno


@functools.lru_cache(maxsize=256)
def _function_at(site: CallSite) -> ast.FunctionDef | ast.AsyncFunctionDef | None:
    """Return the innermost function around a line."""
    try:
        module = ast.parse("".join(linecache.getlines(site.path)))
    except (SyntaxError, ValueError):  # the lines of a template have the path of its file
        return None
    functions = [node for node in ast.walk(module) if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)]
    around = [node for node in functions if node.lineno <= site.line <= (node.end_lineno or node.lineno)]
    return max(around, key=lambda node: node.lineno, default=None)

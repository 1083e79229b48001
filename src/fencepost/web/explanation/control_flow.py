"""Tells from the source what the application does between two of its steps."""

import ast
import functools
import linecache
import math

from fencepost.program.call_sites import CallSite, CallStack
from fencepost.web.execution.call_sites import application_sites

_BRANCHES = (ast.If, ast.IfExp, ast.While, ast.Assert, ast.Match)


def is_definition(site: CallSite) -> bool:
    """Return whether a line has the ``def`` of a function, and nothing of its body."""
    function = _function_at(site)
    return function is not None and site.line < function.body[0].lineno


def branches_between(first: CallStack, second: CallStack) -> bool:
    """Return whether a function on either stack has a branch after the first step and before the second one."""
    starts = {(site.path, site.function): site.line for site in first}
    ends = {(site.path, site.function): site.line for site in second if not is_definition(site)}
    for site in (*application_sites(first), *application_sites(second)):
        start = starts.get((site.path, site.function), 0)
        end = ends.get((site.path, site.function), math.inf)
        function = _function_at(site)
        if function is None or start == end:
            continue
        if any(isinstance(node, _BRANCHES) and start <= node.lineno <= end for node in ast.walk(function)):
            return True
    return False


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

"""Finds the function that is responsible for two steps of a request, from their call stacks.

That is the innermost function of the project which is on both stacks. There are three exceptions:

- It only reads, and then *hands on* the request, as a decorator does that loads a row. Many views share it, so the
  function that it calls is responsible.
- No function of the project joins the steps, because a library calls the one and then the other: a dependency and a
  view, or two hooks of a generic view. Then the outermost function that leads to the second step is responsible, or
  else the one that leads to the first.
- The project has no part in either step. Then the same rules apply to the functions of the libraries.

An override of ``Model.save`` is on the stack of each write, so it is responsible only if it makes both steps itself.
"""

import ast
import functools
import linecache
from collections.abc import Iterator, Sequence
from itertools import dropwhile
from typing import NamedTuple

from fencepost.program.call_sites import INSTALLED_PACKAGES, CallSite, CallStack

_MODEL_METHODS = ("save", "delete")
"""Those through which Django writes each instance."""


class Lines(NamedTuple):
    """The lines that lead to two steps. At least one of them is in the responsible function."""

    first: CallSite | None
    second: CallSite | None
    responsible: CallSite
    """One of the two. It is ``second`` if the function has both."""


def responsible_lines(first: CallStack, second: CallStack, *, first_is_read: bool) -> Lines | None:
    """Return None if the stacks have no line that is specific to the steps."""
    for in_libraries in (False, True):
        ours, theirs = (_outermost_first(stack, in_libraries=in_libraries) for stack in (first, second))
        if lines := _choose(ours, theirs, second, first_is_read=first_is_read):
            return lines
    return None


def without_overrides(stack: CallStack) -> CallStack:
    """Leave out the overrides of a model's methods through which a write passes, and the libraries that they call."""
    overrides = [index for index, site in enumerate(stack) if _is_model_override(site)]
    own = [index for index, site in enumerate(stack) if not is_in_library(site) and index not in overrides]
    passed = [index for index in overrides if not own or index < own[0]]
    return stack[passed[-1] + 1 :] if passed else stack


def is_in_library(site: CallSite) -> bool:
    return INSTALLED_PACKAGES in site.path


def _outermost_first(stack: CallStack, *, in_libraries: bool) -> list[CallSite]:
    return [site for site in reversed(stack) if is_in_library(site) == in_libraries]


def _choose(
    ours: Sequence[CallSite], theirs: Sequence[CallSite], second: CallStack, *, first_is_read: bool
) -> Lines | None:
    depth = _count_common_frames(ours, theirs)
    specific = without_overrides(second)
    to_first = _first_at_work([site for site in ours[depth:] if not _is_model_override(site)])
    to_second = _first_at_work([site for site in theirs[depth:] if site in specific])
    if not depth:
        responsible = to_second or to_first
        return Lines(to_first, to_second, responsible) if responsible else None

    one, other = ours[depth - 1], theirs[depth - 1]
    if to_second is None:
        return Lines(one, other, other)
    if one == other and _name_of(to_second) not in _names_called(other):
        return Lines(to_first or one, to_second, to_second)
    callee = second[second.index(other) - 1]
    if first_is_read and _hands_on(other) and is_in_library(callee) == is_in_library(other):
        return Lines(one, to_second, to_second)
    return Lines(one, other, other)


def _count_common_frames(ours: Sequence[CallSite], theirs: Sequence[CallSite]) -> int:
    """Two calls from different lines have different frames, even if they call the same function."""
    depth = 0
    for one, other in zip(ours, theirs, strict=False):
        if (one.path, one.function) != (other.path, other.function):
            break
        depth += 1
        if one.line != other.line:
            break
    return depth


def _first_at_work(sites: Sequence[CallSite]) -> CallSite | None:
    """Skip the decorators of a function."""
    return next(dropwhile(_hands_on, sites), sites[-1] if sites else None)


def _hands_on(site: CallSite) -> bool:
    """Return whether a line calls a function that it was given, or passes on whatever arguments it was given."""
    for call, parameters in _calls_at(site):
        forwarded = [each.value for each in call.args if isinstance(each, ast.Starred)]
        if any(isinstance(each, ast.Name) and each.id in parameters for each in [call.func, *forwarded]):
            return True
    return False


def _is_model_override(site: CallSite) -> bool:
    name = _name_of(site)
    if name not in _MODEL_METHODS:
        return False
    for call, _ in _calls_at(site):
        match call:
            case ast.Call(func=ast.Attribute(value=ast.Call(func=ast.Name(id="super")), attr=called)):
                return called == name
            case ast.Call(func=ast.Attribute(attr=called), args=[ast.Name(id="self"), *_]) if called == name:
                return True
    return False


def _name_of(site: CallSite) -> str:
    return site.function.rpartition(".")[2]


def _names_called(site: CallSite) -> set[str]:
    return {ast.unparse(call.func).rpartition(".")[2] for call, _ in _calls_at(site)}


@functools.lru_cache(maxsize=1024)
def _calls_at(site: CallSite) -> tuple[tuple[ast.Call, frozenset[str]], ...]:
    """Return the calls on a line, each with the parameters of the functions around it."""
    try:
        module = ast.parse("".join(linecache.getlines(site.path)))
    except (SyntaxError, ValueError):  # the lines of a template have the path of its file
        return ()
    return tuple(_calls_within(module, site.line, frozenset()))


def _calls_within(node: ast.AST, line: int, parameters: frozenset[str]) -> Iterator[tuple[ast.Call, frozenset[str]]]:
    if isinstance(node, ast.stmt | ast.expr) and not node.lineno <= line <= (node.end_lineno or node.lineno):
        return
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda):
        parameters |= {each.arg for each in ast.walk(node.args) if isinstance(each, ast.arg)}
    if isinstance(node, ast.Call):
        yield node, parameters
    for child in ast.iter_child_nodes(node):
        yield from _calls_within(child, line, parameters)

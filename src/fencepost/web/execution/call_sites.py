"""Tells from the source what a line on the stack of a step does."""

import ast
import functools
import linecache
from collections.abc import Iterator

from fencepost.base.call_sites import CallSite, CallStack
from fencepost.web.data.project import is_library_file, is_test_file
from fencepost.web.data.units import ViewClass

_Definition = ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef

_MODEL_METHODS = ("save", "delete")
"""The methods through which Django writes each instance."""


def application_sites(stack: CallStack) -> CallStack:
    """Leave out the libraries, and the code of the tests that the application calls, such as a fake.

    A request that begins in a test file has its view there, so that part of the stack stays.
    """
    sites = []
    has_left_tests = False
    for site in reversed(stack):
        is_of_tests = is_test_file(site.path)
        if is_in_library(site) or (is_of_tests and has_left_tests):
            continue
        sites.append(site)
        has_left_tests = has_left_tests or not (is_of_tests or hands_on(site))
    return tuple(reversed(sites))


@functools.cache
def definition_of(view: ViewClass) -> CallSite | None:
    """Return the ``class`` statement of a view, if the project has one."""
    for node in ast.walk(_parse(view.path)):
        if isinstance(node, ast.ClassDef) and node.name == view.name.rpartition(".")[2]:
            site = CallSite(view.path, node.lineno, view.name)
            return None if is_in_library(site) else site
    return None


def definition_around(path: str, line: int) -> _Definition | None:
    """Return the innermost function or class that contains a line."""
    definitions = [node for node in ast.walk(_parse(path)) if isinstance(node, _Definition)]
    return next((each for each in reversed(definitions) if each.lineno <= line <= (each.end_lineno or 0)), None)


def without_overrides(stack: CallStack) -> CallStack:
    """Leave out the overrides of a model's methods through which a write passes, and the libraries that they call."""
    overrides = [index for index, site in enumerate(stack) if is_model_override(site)]
    own = [index for index, site in enumerate(stack) if not is_in_library(site) and index not in overrides]
    passed = [index for index in overrides if not own or index < own[0]]
    return stack[passed[-1] + 1 :] if passed else stack


def is_in_library(site: CallSite) -> bool:
    return is_library_file(site.path)


def hands_on(site: CallSite) -> bool:
    """Return whether a line calls a function that it was given, or passes on whatever arguments it was given."""
    for call, parameters in _calls_at(site):
        forwarded = [each.value for each in call.args if isinstance(each, ast.Starred)]
        if any(isinstance(each, ast.Name) and each.id in parameters for each in [call.func, *forwarded]):
            return True
    return False


def is_model_override(site: CallSite) -> bool:
    """Return whether a line is where an override of a model's ``save`` or ``delete`` calls the inherited method."""
    name = name_of(site)
    if name not in _MODEL_METHODS:
        return False
    for call, _ in _calls_at(site):
        match call:
            case ast.Call(func=ast.Attribute(value=ast.Call(func=ast.Name(id="super")), attr=called)):
                return called == name
            case ast.Call(func=ast.Attribute(attr=called), args=[ast.Name(id="self"), *_]) if called == name:
                return True
    return False


def name_of(site: CallSite) -> str:
    return site.function.rpartition(".")[2]


def names_called(site: CallSite) -> set[str]:
    return {ast.unparse(call.func).rpartition(".")[2] for call, _ in _calls_at(site)}


@functools.lru_cache(maxsize=1024)
def _calls_at(site: CallSite) -> tuple[tuple[ast.Call, frozenset[str]], ...]:
    """Return the calls on a line, each with the parameters of the functions around it."""
    return tuple(_calls_within(_parse(site.path), site.line, frozenset()))


@functools.lru_cache(maxsize=16)
def _parse(path: str) -> ast.Module:
    try:
        return ast.parse("".join(linecache.getlines(path)))
    except SyntaxError, ValueError:  # the lines of a template have the path of its file
        return ast.parse("")


def _calls_within(node: ast.AST, line: int, parameters: frozenset[str]) -> Iterator[tuple[ast.Call, frozenset[str]]]:
    if isinstance(node, ast.stmt | ast.expr) and not node.lineno <= line <= (node.end_lineno or node.lineno):
        return
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda):
        parameters |= {each.arg for each in ast.walk(node.args) if isinstance(each, ast.arg)}
    if isinstance(node, ast.Call):
        yield node, parameters
    for child in ast.iter_child_nodes(node):
        yield from _calls_within(child, line, parameters)

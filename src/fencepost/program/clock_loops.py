"""Recognizes a loop that waits for the clock without sleeping. On a stopped clock, it would never end.

Checks and reproducers let time *creep* for such a loop: a little passes at each of its readings. A batch that stamps
each of its rows reads the clock just as often, but must not see hours go by. So the source code serves as evidence. The
weaker that is, the more rounds pass before time creeps.
"""

import ast
import functools
import linecache
import sys
from collections.abc import Sequence
from types import FrameType

from fencepost.base.call_sites import CallSite, CallStack, call_stack
from fencepost.base.collector import without_collections

ROUNDS_IF_COMPARED = 20
"""For a loop without rows that ends by a comparison of the time, as with ``if time.time() > deadline: break``."""
ROUNDS_IF_TESTED = 500
"""For a loop in which the time reaches a condition in another way, as in ``while not take_if_expired(time.time())``."""
READINGS_WITHOUT_EVIDENCE = 1_000_000
SAMPLE_INTERVAL = 7
"""A look at every stack would slow a batch down. This is a prime, so that each reading of a round gets its turn."""

OVERSLEEP_S = 0.0001
"""A real wait lasts a little longer than its timeout, and code may rely on that, as in ``elapsed > timeout``."""
CREEP_S = 0.001
CREEP_SHARE = 0.1
"""A long wait proceeds in steps of this share of its length so far. Five seconds then take 75 rounds."""
MAX_STRETCHED_S = 86_400
"""After this time, a wait is no longer sped up."""

_LOOP_STATEMENTS = (ast.While, ast.For, ast.AsyncFor)
_LOOPS = (*_LOOP_STATEMENTS, ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp)
_EXITS = (ast.Break, ast.Return, ast.Raise)
_ORDERINGS = (ast.Lt, ast.LtE, ast.Gt, ast.GtE)
_ASSIGNMENTS = (ast.Assign, ast.AnnAssign, ast.AugAssign, ast.NamedExpr)
_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)


class ClockReadings:
    """The readings of the clock that a call has made since it last slept."""

    def __init__(self) -> None:
        self._count = 0
        self._rounds: dict[CallStack, int] = {}

    def is_waiting(self, reader: FrameType) -> bool:
        """Take note of a reading, and return whether time should creep before it."""
        self._count += 1
        if self._count > READINGS_WITHOUT_EVIDENCE:
            return True
        if self._count % SAMPLE_INTERVAL and not self._rounds:
            return False
        stack = call_stack(reader)
        free_rounds = _free_rounds(stack)
        if free_rounds is None:
            return False
        self._rounds[stack] = self._rounds.get(stack, 0) + 1
        return self._rounds[stack] > free_rounds


def creep_s(waited_s: float) -> float:
    """Return how much time passes at the next reading of a loop that has waited so long."""
    if waited_s >= MAX_STRETCHED_S:
        return CREEP_S
    return max(CREEP_S, CREEP_SHARE * waited_s)


def clock_reader() -> FrameType:
    """In a replacement for the ``time_ns`` of time_machine's traveller: return the frame that asks for the time."""
    frame = sys._getframe(2)  # noqa: SLF001 - documented
    while frame.f_back and frame.f_globals.get("__name__") == "time_machine":
        frame = frame.f_back
    return frame


def is_in_loop(stack: CallStack) -> bool:
    """Return whether any of these lines lies within a ``while`` or ``for`` statement."""
    return any(isinstance(node, _LOOP_STATEMENTS) for site in stack for node in _nodes_around(site))


def is_in_waiting_loop(reader: FrameType) -> bool:
    """Return whether the source code shows that a loop depends on this reading of the clock."""
    return _free_rounds(call_stack(reader)) is not None


@functools.cache
def _nodes_around(site: CallSite) -> Sequence[ast.AST]:
    """Return the function that contains this line, and then its loops that do, outermost first."""
    nodes: list[ast.AST] = []
    for node in _functions_and_loops(site.path):
        if not _is_running(node, site):
            continue
        if isinstance(node, _FUNCTIONS):
            nodes.clear()
        nodes.append(node)
    return nodes


@functools.cache
def _functions_and_loops(path: str) -> Sequence[ast.AST]:
    try:
        # A finalizer could read the clock, and so parse another file in the middle of this one. Some releases of Python
        # then raise SystemError: https://github.com/python/cpython/issues/106905
        with without_collections():
            tree = ast.parse("".join(linecache.getlines(path)))
    except SyntaxError:  # it is Cython, or has been edited since its import
        return []
    return [node for node in ast.walk(tree) if isinstance(node, _FUNCTIONS + _LOOPS)]


def _is_running(node: ast.AST, site: CallSite) -> bool:
    """A line can also hold code with a frame of its own, as in ``while not any(take(slot) for slot in slots)``."""
    if isinstance(node, ast.Lambda) and not site.function.endswith("<lambda>"):
        return False
    if isinstance(node, ast.GeneratorExp) and not site.function.endswith("<genexpr>"):
        return False
    return _contains(node, site.line)


def _contains(node: ast.AST, line: int) -> bool:
    return bool(getattr(node, "lineno", 0) <= line <= getattr(node, "end_lineno", 0))


@functools.cache
def _free_rounds(stack: CallStack) -> int | None:
    """Return how often a reading may repeat before time creeps. None if its innermost loop does not wait for it."""
    is_compared = False
    branches: list[ast.AST] = []  # those that the time decides
    for site in stack:
        nodes = _nodes_around(site)
        if not nodes:
            continue
        loop = nodes[-1] if isinstance(nodes[-1], _LOOPS) else None
        inner = list(ast.walk(nodes[-1]))
        dependents = _depending_on(site.line, inner)
        is_compared |= any(isinstance(node.ops[0], _ORDERINGS) for node in dependents if isinstance(node, ast.Compare))
        branches += [node for node in inner if isinstance(node, ast.If | ast.While) and node.test in dependents]
        if loop and _is_endless(loop) and is_compared and any(map(_has_exit, branches)):
            return ROUNDS_IF_COMPARED
        if loop:
            # A `for` loop that has no exit ends with its rows.
            return ROUNDS_IF_TESTED if branches and _has_exit(loop) else None
    return None


def _is_endless(loop: ast.AST) -> bool:
    """Return whether a loop has no last row: a ``while`` loop, or ``for attempt in itertools.count()``."""
    if isinstance(loop, ast.For) and isinstance(loop.iter, ast.Call):
        return ast.unparse(loop.iter.func).removeprefix("itertools.") in ("count", "cycle")
    return isinstance(loop, ast.While)


def _has_exit(statement: ast.AST) -> bool:
    """Return whether a statement can end a loop, by its own condition or by a jump."""
    return isinstance(statement, ast.While) or any(isinstance(node, _EXITS) for node in ast.walk(statement))


def _depending_on(line: int, nodes: Sequence[ast.AST]) -> set[ast.AST]:
    """Return the nodes that depend on a call in this line, also through variables.

    After ``left = deadline - time.time()``, that includes ``left <= 0``.
    """
    variables = {node: ast.unparse(node) for node in nodes if isinstance(node, ast.Name | ast.Attribute)}
    sources: set[ast.AST] = {node for node in nodes if isinstance(node, ast.Call) and _contains(node, line)}
    while True:
        dependents = {node for node in nodes if not sources.isdisjoint(ast.walk(node))}
        parts = [part for node in dependents if isinstance(node, _ASSIGNMENTS) for part in ast.walk(node)]
        assigned = {variables[part] for part in parts if part in variables and isinstance(part.ctx, ast.Store)}
        uses = {node for node, name in variables.items() if name in assigned}
        if uses <= sources:
            return dependents
        sources |= uses

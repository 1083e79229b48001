"""Finds the function that is responsible for two steps of a request, from their call stacks.

That is the innermost function of the project which is on both stacks. There are two exceptions:

- It only reads, and then *hands on* the request, as a decorator does that loads a row. Many views share it, so the
  function that it calls is responsible.
- No function of the project joins the steps, because a library calls the one and then the other: a dependency and a
  view, or two hooks of a generic view. Then the outermost function that leads to the second step is responsible, or
  else the one that leads to the first.

An override of ``Model.save`` is on the stack of each write, so it is responsible only if it makes both steps itself.
A library or a fake of a test is never responsible.
"""

from collections.abc import Sequence
from itertools import dropwhile
from typing import NamedTuple

from fencepost.base.call_sites import CallSite, CallStack
from fencepost.web.execution.call_sites import (
    application_sites,
    hands_on,
    is_in_library,
    is_model_override,
    name_of,
    names_called,
    without_overrides,
)


class Lines(NamedTuple):
    """The lines that lead to two steps. At least one of them is in the responsible function."""

    first: CallSite | None
    second: CallSite | None
    responsible: CallSite
    """The line in the responsible function. It is ``second`` if that function has both."""


def responsible_lines(first: CallStack, second: CallStack, *, first_is_read: bool) -> Lines | None:
    """Return the lines that lead to two steps, or None if the stacks have none that is specific to them."""
    ours, theirs = (application_sites(stack)[::-1] for stack in (first, second))
    depth = _count_common_frames(ours, theirs)
    specific = without_overrides(second)
    to_first = _first_at_work([site for site in ours[depth:] if not is_model_override(site)])
    to_second = _first_at_work([site for site in theirs[depth:] if site in specific])
    if not depth:
        responsible = to_second or to_first
        return Lines(to_first, to_second, responsible) if responsible else None

    one, other = ours[depth - 1], theirs[depth - 1]
    if to_second is None:
        return Lines(one, other, other)
    callee = second[second.index(other) - 1]
    calls_fake = callee not in theirs and not is_in_library(callee)
    if one == other and not calls_fake and name_of(to_second) not in names_called(other):
        return Lines(to_first or one, to_second, to_second)
    if first_is_read and hands_on(other) and not is_in_library(callee):
        return Lines(one, to_second, to_second)
    return Lines(one, other, other)


def enclosing_lines(first: CallStack, second: CallStack) -> tuple[CallSite, CallSite] | None:
    """Return the lines of two steps in the innermost function of the project that could put a block around both."""
    ours, theirs = (application_sites(stack)[::-1] for stack in (first, second))
    depth = _count_common_frames(ours, theirs)
    return (ours[depth - 1], theirs[depth - 1]) if depth else None


def _count_common_frames(ours: Sequence[CallSite], theirs: Sequence[CallSite]) -> int:
    """Count the outer frames that two stacks share.

    Two calls from different lines have different frames, even if they call the same function.
    """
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
    return next(dropwhile(hands_on, sites), sites[-1] if sites else None)

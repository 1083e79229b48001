"""Calls the user's invariants in a fork of a checkpoint, where the ORM leads to the copy."""

import inspect
from collections.abc import Callable, Mapping
from typing import Any

from fencepost.base.text import shorten
from fencepost.races.callbacks import VALUE_WIDTH, takes_arguments
from fencepost.races.values import error_text
from fencepost.web.adapters.event_loops import run_in_new_loop
from fencepost.web.adapters.orms.base import Redirection

Invariants = Mapping[str, Callable[..., Any]]
"""The user's invariants, by name."""
Violations = Mapping[str, str]
"""What each invariant that does not hold did instead, such as ``returned False``, by name."""


def check(invariants: Invariants, orm: Redirection) -> Violations:
    complaints = {name: _complaint(function, orm) for name, function in invariants.items()}
    return {name: complaint for name, complaint in complaints.items() if complaint}


def _complaint(function: Callable[..., Any], orm: Redirection) -> str:
    """Return how an invariant fails, or an empty string if it holds.

    Any exception counts. If the function itself is wrong, it also fails without a race, which the report says.
    """
    is_async = inspect.iscoroutinefunction(function)
    try:
        result = function(orm.new_session(is_async=is_async)) if takes_arguments(function) else function()
        if is_async:
            result = run_in_new_loop(result)
    except BaseException as error:  # noqa: BLE001 - it may call `pytest.fail`
        return f"raised {error_text(error)}"
    return "" if result is None or result is True else f"returned {shorten(repr(result), VALUE_WIDTH)}"

"""Passes the refusals that ``race`` has tolerated on to pytest's terminal summary; see ``_fencepost_pytest``.

A warning would do that by itself, but would fail the test under ``-W error``.
"""

from collections.abc import Iterable

from fencepost.races.oracle import Reason, describe_reason

# This is global because `race` does not know its test, and may run in another thread. Without pytest, it stays small.
_raised_refusals: set[str] = set()


def note_raised_refusals(reasons: Iterable[Reason]) -> None:
    _raised_refusals.update(map(describe_reason, reasons))


def take_raised_refusals() -> list[str]:
    """Return the names of the refusals that were noted since the last call."""
    names = sorted(_raised_refusals)
    _raised_refusals.difference_update(names)
    return names

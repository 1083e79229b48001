"""Finds the requests to one endpoint, from any two tests, of which each may rule out the other.

One ``PATCH`` ships an order, and another cancels it. Their footprints are equal, so only the values tell them apart.
"""

from fencepost.web.data.footprints import Column, Footprint, Transition
from fencepost.web.data.recordings import RecordedUnit, Value
from fencepost.web.data.units import Words, words_in
from fencepost.web.execution.changes import NULL, TIME

_AS_IN_SQLITE = {"t": "1", "f": "0"}
"""A transition spells a Boolean as PostgreSQL does, but the rows of a test may come from SQLite."""


def asks_for_something_else(one: RecordedUnit, other: RecordedUnit) -> bool:
    """Return whether two requests go to one endpoint, and differ in more than the ids in their paths.

    That holds for ``/orders/1/ship`` and ``/orders/2/cancel``, but not for ``/orders/1/ship`` and ``/orders/2/ship``.
    """

    def inputs(recording: RecordedUnit) -> Words:
        return recording.typed_words | {word for word in words_in(recording.url_path) if word.isalpha()}

    return one.endpoint == other.endpoint and inputs(one) != inputs(other)


def contested_column(accepted: Footprint, other: RecordedUnit, theirs: Footprint) -> Column | None:
    """Return a column for which an accepted request and another one may vie. ``theirs`` is the other's footprint.

    Let the accepted request take a status from "open" to "shipped". The other request vies with it if it takes that
    status from "open" to "cancelled", or if it was refused in a test that had a shipped order.
    """
    for ours in sorted(accepted.transitions):
        from_same_value = [
            each for each in theirs.transitions if each.column == ours.column and each.before == ours.before
        ]
        goes_elsewhere = any(each.after != ours.after for each in from_same_value)
        was_refused_afterwards = other.is_refused and _has_found(other, ours)
        if goes_elsewhere or was_refused_afterwards:
            return ours.column
    return None


def _has_found(recording: RecordedUnit, transition: Transition) -> bool:
    """Return whether a request has queried a table in which some row is as after a transition."""
    name, column = transition.column
    table = recording.snapshot.tables.get(name)
    if table is None or column not in table.columns or not recording.used_among([name]):
        return False
    index = table.columns.index(column)
    return any(_is_result_of(transition, row[index]) for row in table.rows)


def _is_result_of(transition: Transition, value: Value) -> bool:
    """Return whether a transition leaves this value. If it sets an empty ``shipped_at``, any time will do."""
    if transition.after == TIME:
        return transition.before == NULL and value is not None
    text = NULL if value is None else str(value)
    return text in (transition.after, _AS_IN_SQLITE.get(transition.after))

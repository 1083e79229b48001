"""Tells whether calls at full speed have really run at the same time. On a single CPU, they rarely do."""

from collections.abc import Iterable
from itertools import pairwise

from fencepost.model.history import Operation


def have_overlapped(operations: Iterable[Operation]) -> bool:
    """Return whether one of these calls is known to have started before an earlier one ended."""
    traces = sorted((each.trace for each in operations if each.trace), key=lambda trace: trace.started_ns)
    return any(first.ended_ns is not None and second.started_ns < first.ended_ns for first, second in pairwise(traces))

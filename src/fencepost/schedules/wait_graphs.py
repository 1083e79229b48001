"""Finds the cycles in a wait-for graph."""

from collections.abc import Collection, Mapping

WaitGraph = Mapping[int, Collection[int]]
"""For each session that waits, the sessions for which it does."""


def awaited_by(graph: WaitGraph, start: int) -> set[int]:
    """Return the sessions for which one waits, directly or through others."""
    reached: set[int] = set()
    pending = list(graph.get(start, ()))
    while pending:
        session = pending.pop()
        if session not in reached:
            reached.add(session)
            pending += graph.get(session, ())
    return reached


def is_on_cycle(graph: WaitGraph, session: int) -> bool:
    return session in awaited_by(graph, session)

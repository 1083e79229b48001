"""Looks for calls and kills in sequence that repeat a problem of the fleet, and writes them as a regression test.

This is the one place where ``chaos`` uses ``stateful_tests``, so that such a test is like any other that is kept.
"""

import time
from collections.abc import Sequence
from itertools import chain, islice
from pathlib import Path

from chaos.fleet.report import Outcome, Story
from chaos.targets import Target
from model.calls import Call
from stateful_tests.execution.database import Program
from stateful_tests.execution.sequences import Counterexample, failure_of, shortest_failure
from stateful_tests.execution.watchdog import WATCHDOG, Hang
from stateful_tests.reports.failures import how_to_keep

RECENT_CALLS = 100
TIME_LIMIT_S = 60
FEW_CALLS = 20
"""The harness's own shrinking takes quadratic time for each step, so it gets only a sequence that is this short."""


def try_in_sequence(target: Target, outcome: Outcome, story: Story, results: Path) -> str | None:
    """Return the report on a sequence that fails, or None if the problem needs concurrency."""
    deadline = time.monotonic() + TIME_LIMIT_S
    program = Program.load(target)
    latest = story.latest
    sequences = outcome.judge.replay.sequences
    try:
        with WATCHDOG.running():
            for sequence in chain(
                sequences(story.of_its_items), sequences(latest[-RECENT_CALLS:]), islice(sequences(latest), 1)
            ):
                if time.monotonic() < deadline and (failure := failure_of(program, sequence)):
                    failure = _shrunk(program, failure, deadline)
                    return f"{failure}\n\n{how_to_keep(failure, results)}"
    except Hang as hang:
        if isinstance(hang.__cause__, Counterexample):
            return f"{hang.__cause__}\n\n{how_to_keep(hang.__cause__, results)}"
    return None


def _shrunk(program: Program, failure: Counterexample, deadline: float) -> Counterexample:
    """Leave out ever smaller runs of calls, as in delta debugging."""
    size = len(failure.calls) // 2
    while size and time.monotonic() < deadline:
        for start in reversed(range(0, len(failure.calls), size)):
            if time.monotonic() < deadline:
                failure = failure_of(program, _without(failure.calls, start, size)) or failure
        size //= 2
    if len(failure.calls) <= FEW_CALLS:
        return shortest_failure(program, failure.calls) or failure
    return failure


def _without(calls: Sequence[Call], start: int, size: int) -> list[Call]:
    return [*calls[:start], *calls[start + size :]]

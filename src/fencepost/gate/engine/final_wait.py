"""Decides whether a trial ends by letting time pass. Only that shows a key that has lost its expiry, for example."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Any

from fencepost.gate.engine.snapshots import Snapshot
from fencepost.gate.target.target import Target
from fencepost.gate.violations.timeline import TimelineStep, operations_in
from fencepost.model.base import WAIT, Call
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.model.monitor import Monitor
from fencepost.model.queries import allowed_calls

WAITS_FOR_LEFTOVERS = 10
"""What a call without a result leaves behind is no bug if it is gone after this many waits."""


@dataclass(frozen=True)
class WaitCheckpoint:
    """The point of a trial from which time passes. Later calls and probes could repair what the wait would show."""

    wait: Call
    snapshot: Snapshot | None
    """None if nothing writes between the checkpoint and the wait."""
    steps: Sequence[TimelineStep]
    history: Sequence[Operation]
    states: Collection[Any]
    monitor: Monitor | None

    @property
    def may_have_leftovers(self) -> bool:
        return any(operation.result is INDETERMINATE for operation in operations_in(self.steps))


def ends_with_wait(target: Target) -> bool:
    """Return whether things can expire, and whether only a wait at the end of a trial would show that."""
    model = target.model
    if WAIT not in model.operations or target.direct_state or target.conventions.inquiry(()):
        return False
    return target.is_inferred or all(probe.function != WAIT for probe in model.probes)


def final_wait(target: Target, states: Collection[Any], history: Sequence[Operation]) -> Call | None:
    """Return the wait to make after this history, or None if there is none, or if it could accuse correct code."""
    if not ends_with_wait(target) or not states or _has_result_after_fault(history):
        return None
    if target.is_inferred:
        return Call(WAIT, (target.options.wait_s,))
    waits = [call for state in states for call in allowed_calls(target.model, state).get(WAIT, ())]
    return max(waits, key=lambda call: call.arguments, default=None)


def _has_result_after_fault(history: Sequence[Operation]) -> bool:
    """Return whether any call ended after the start of one that has no result.

    A killed call may seem to have happened until a reservation expires, and not to have happened afterwards. So once
    another result has told which of the two it is, the states of the trial no longer hold after a wait.
    """
    return any(
        other is not operation and other.end >= operation.start
        for operation in history
        if operation.result is INDETERMINATE
        for other in history
    )

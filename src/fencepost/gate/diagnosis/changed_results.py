"""Shows each result as it was when its violation was found.

A violation is reported after the handles have been closed. By then, the code under test may have changed an object that
it returned, and the ``repr`` of a record that loads its fields lazily may raise.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from fencepost.gate.violations.timeline import FaultEvent, TimelineStep
from fencepost.gate.violations.violation import RecordedResult
from fencepost.model.history import Operation


@dataclass(frozen=True)
class _Text:
    """Stands in for a result that has changed."""

    text: str

    def __repr__(self) -> str:
        return self.text


class ChangedResults:
    """Replaces the results whose ``repr`` differs from the recorded one."""

    def __init__(self, recorded: Sequence[RecordedResult]) -> None:
        self._texts = {id(record.result): _Text(record.text) for record in recorded if _has_changed(record)}

    def restore(self, operation: Operation) -> Operation:
        """Return the operation with a result that prints as it did when it was recorded."""
        return replace(operation, result=self._texts.get(id(operation.result), operation.result))

    def restore_step(self, step: TimelineStep) -> TimelineStep:
        """Return the step with results that print as they did when they were recorded."""
        if isinstance(step, Operation):
            return self.restore(step)
        if isinstance(step, FaultEvent):
            return replace(step, operation=self.restore(step.operation), rivals=tuple(map(self.restore, step.rivals)))
        return step


def _has_changed(record: RecordedResult) -> bool:
    try:
        return repr(record.result) != record.text
    except Exception:  # noqa: BLE001 - this runs the code under test
        return True

"""Shared code for the techniques that kill a call or make it fail.

They all check that the call is atomic: afterwards, the storage must hold either all of its change or none of it.
"""

from collections.abc import Iterable

from fencepost.gate.engine.clients import FIRST_CLIENT
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.exploration import operation_parts
from fencepost.gate.engine.trial import Trial
from fencepost.gate.target.target import Target
from fencepost.gate.violations.faults import Fault
from fencepost.gate.violations.problems import CorruptDatabase, PartialSchema
from fencepost.gate.violations.timeline import FaultEvent
from fencepost.model.base import Raised
from fencepost.model.comparison import same_result
from fencepost.model.explore import Scenario
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.storage.sqlite.files import IntegrityChecker

FIRST_OPEN = "open"
"""The part in which the storage has never been opened, so that the fault can hit the creation of its files."""
CONTINUE_PROBABILITY = 0.5
"""The probability that one more call follows the fault.

That call shows that nothing stays locked, but it could also hide the damage, so only some trials make it.
"""


def parts_with_first_open(target: Target) -> list[str]:
    """Return the usual parts of a technique, and ``FIRST_OPEN``."""
    return [*operation_parts(target), FIRST_OPEN]


def scenarios_with_first_open(context: CheckContext, limit: int) -> Iterable[Scenario]:
    """Return the scenarios for a part. ``FIRST_OPEN`` has one: a call on a new storage, preferably a write."""
    if context.part != FIRST_OPEN:
        return context.scenarios(limit)
    first_calls = [scenario for scenario in context.exploration.scenarios if not scenario.prefix]
    return [max(first_calls, key=lambda scenario: scenario.changes_state)]


def start_trial(context: CheckContext, scenario: Scenario) -> Trial:
    """Start a trial of the scenario. In the part ``FIRST_OPEN``, its storage does not exist yet."""
    return Trial(context.session, scenario, never_opened=context.part == FIRST_OPEN)


def check_failed_call(
    trial: Trial, scenario: Scenario, operation: Operation, *, remark: str | None, fault: Fault | None = None
) -> None:
    """Check a call during which the storage failed. ``remark`` describes the failure, or is None if there was none.

    If the call raised an unexpected error, it may or may not have taken effect. Any other result must match the model.
    """
    if remark:
        trial.remark(remark)
    step = FaultEvent(fault, operation) if fault else operation
    if isinstance(operation.result, Raised) and not same_result(operation.result, scenario.result):
        trial.record_indeterminate(step)
        return
    # A failing storage may look locked, so a lock error is allowed as if another client had been active.
    may_be_refused = remark is not None and operation.result is not INDETERMINATE
    trial.check(step, contended=may_be_refused)


class CrashChecker:
    """Checks the storage after a process was killed."""

    def __init__(self, context: CheckContext) -> None:
        self._context = context
        self._integrity = IntegrityChecker()

    def check(self, trial: Trial) -> None:
        """Raise ``Violation`` unless the storage is in one of the trial's states, and another process can use it."""
        session = trial.session
        session.storage.wait_until_idle(session.directory)
        is_first_open = self._context.part == FIRST_OPEN
        if self._context.random.random() < CONTINUE_PROBABILITY:
            trial.check_recovery(clients=[FIRST_CLIENT])
            return

        self._check_integrity(trial)
        if is_first_open:
            _check_schema(trial)
            # The tables may be missing until the next ``open``, so make a call before observing them.
            trial.check_recovery(clients=[FIRST_CLIENT])
        else:
            trial.check_final_state()

    def _check_integrity(self, trial: Trial) -> None:
        if error := self._integrity.find_error(trial.session.address()):
            raise trial.violation(CorruptDatabase(error))


def _check_schema(trial: Trial) -> None:
    target = trial.session.target
    if target.direct_state is None:
        return
    if tables := target.direct_state.partial_schema(trial.session.address()):
        violation = trial.violation(PartialSchema(tables))
        violation.clauses = target.clauses_on("tables made")
        raise violation

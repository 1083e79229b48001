"""One trial in which the task of a call is cancelled. The caller chooses the moments.

Each wait of a call has two *moments*, counted from 1: an odd one at its start, and an even one at its end.
"""

import contextlib
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial

from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.final_wait import ends_with_wait
from fencepost.gate.engine.tasks import TaskPlan
from fencepost.gate.engine.trial import BOTH_CLIENTS, NO_CLIENTS, Trial
from fencepost.gate.stats import Stat
from fencepost.gate.target.async_libraries import uses_anyio
from fencepost.gate.violations.faults import Fault, TaskCancelled, TaskCancelledBeforeResult
from fencepost.gate.violations.problems import ResourceLeaked
from fencepost.gate.violations.timeline import FaultEvent, Leak
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import Call, Raised
from fencepost.model.explore import Scenario
from fencepost.model.history import INDETERMINATE
from fencepost.program.network import cancelled_unanswered
from fencepost.program.tasks import cancelled

CLEANUP_PATIENCE_S = 0.5

CANCELLATIONS = Stat("tasks cancelled", plural="cancellation points", singular="cancellation point")
SWALLOWED = Stat("swallowed the cancellation", plural="cancellations swallowed")


def retry_with_patience[ResultT](attempt: Callable[[float], ResultT]) -> ResultT:
    """Call ``attempt(patience_s)``, where the *patience* is how long a cancelled task gets to clean up.

    The first attempt has no patience, which is fast. Some libraries finish their cleanup shortly after the
    cancellation, which is not a bug. So after a violation, try again with patience, and let that attempt decide.
    """
    with contextlib.suppress(Violation):
        return attempt(0)
    return attempt(CLEANUP_PATIENCE_S)


class Canceller:
    """Runs trials in which a call is cancelled.

    With ``checks_cleanup``, it also reports leaks and counts swallowed cancellations. Only ``cancel`` asks for that.
    """

    def __init__(self, context: CheckContext, *, checks_cleanup: bool) -> None:
        self._context = context
        self._session = context.session
        self._checks_cleanup = checks_cleanup

    def cancel(
        self,
        scenario: Scenario,
        moments: tuple[int, ...],
        *,
        rivals: Sequence[Call] = (),
        delays_response: bool = False,
    ) -> int:
        """Cancel the call at these moments, and check what follows. Return how many moments the call had.

        A second task makes the ``rivals`` on the same handle, just before the cancellation. With ``delays_response``,
        the server has done its work by then, but its response has not arrived.
        """
        fault: Fault
        if delays_response:
            plan = TaskPlan(tool=cancelled_unanswered, moments=moments, rivals=rivals)
            fault = TaskCancelledBeforeResult(moments)
        else:
            plan = TaskPlan(tool=cancelled, moments=moments, rivals=rivals, cancels_by_anyio=uses_anyio())
            fault = TaskCancelled(moments, anyio_scope=uses_anyio())
        if ends_with_wait(self._session.target):  # time passes only in a trial that makes no later calls
            retry_with_patience(partial(self._attempt, scenario, plan, fault, NO_CLIENTS))
        return retry_with_patience(partial(self._attempt, scenario, plan, fault, BOTH_CLIENTS))

    def _attempt(
        self, scenario: Scenario, plan: TaskPlan, fault: Fault, clients: Sequence[int], patience_s: float
    ) -> int:
        session = self._session
        trial = Trial(session, scenario)
        session.clients.open_two()
        session.clients.loops.reset_leaks(look_for_more=self._checks_cleanup)
        outcome = session.tasks.run(scenario.call, replace(plan, patience_s=patience_s), fault)

        if outcome.moment_count >= plan.moments[-1]:
            operation = outcome.operation
            if isinstance(operation.result, Raised):  # the cancellation may have caused the error
                operation = replace(operation, result=INDETERMINATE)
            was_swallowed = self._checks_cleanup and operation.result is not INDETERMINATE
            if clients:  # the other attempt only repeats this one
                self._context.stats.tally(SWALLOWED, happened=was_swallowed)
            trial.check(FaultEvent(fault, operation, tuple(outcome.rivals)))
            trial.check_recovery(clients)
        _check_for_leaks(trial)
        return outcome.moment_count


def _check_for_leaks(trial: Trial) -> None:
    leaks = trial.session.clients.loops.leaks
    for leak in Leak:
        if leak in leaks:
            trial.record_unchecked(leak)
            violation = trial.violation(ResourceLeaked(leak))
            violation.history = None  # no variant of the model would allow a leak
            raise violation

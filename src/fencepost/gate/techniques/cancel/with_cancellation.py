"""Combines a technique with cancellation: its fault hits a call whose task is being cancelled at the same time."""

from collections.abc import Sequence

from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.exploration import operation_parts
from fencepost.gate.target.async_libraries import uses_anyio
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import ScenarioTechnique, Technique
from fencepost.gate.techniques.cancel.cancellation import CANCELLATIONS, Canceller, retry_with_patience
from fencepost.gate.violations.timeline import Cancellation, CancelledCall
from fencepost.gate.violations.violation import Violation
from fencepost.model.explore import Scenario

TASKS_CANCELLED = "tasks cancelled"
"""The name of the additional part."""
ENDS_OF_WAITS = range(2, 60, 2)  # even moments; a call that waits more often than this is polling


class WithCancellation(Technique):
    """A technique with one more part for targets that have coroutines."""

    def __init__(self, technique: ScenarioTechnique) -> None:
        self.name = technique.name
        self.summary = technique.summary
        self.profile = technique.profile
        self._technique = technique

    def parts(self, target: Target) -> Sequence[str]:
        parts = self._technique.parts(target)
        if parts and operation_parts(target, coroutines=True):
            return [*parts, TASKS_CANCELLED]
        return parts

    def run(self, context: CheckContext) -> None:
        if context.part != TASKS_CANCELLED:
            self._technique.run(context)
            return
        with context.session:
            _Combination(context, self._technique).run()


class _Combination:
    """Cancels one writing call of each operation at the end of each wait, and then again during its cleanup."""

    def __init__(self, context: CheckContext, technique: ScenarioTechnique) -> None:
        self._context = context
        self._technique = technique
        self._canceller = Canceller(context, checks_cleanup=False)
        self._with_cleanup: list[tuple[Scenario, int]] = []  # the cancellations after which the call waits again

    def run(self) -> None:
        for scenario in self._context.sample(self._writing_scenarios()):
            for moment in ENDS_OF_WAITS:
                if not self._try(scenario, (moment,)):
                    break
        if not uses_anyio():  # a cancelled scope stays cancelled, so a second time adds nothing
            for scenario, moment in self._context.sample(self._with_cleanup):
                self._try(scenario, (moment, moment + 1))

    def _writing_scenarios(self) -> list[Scenario]:
        """For each operation that is a coroutine, return the shortest scenario in which it writes."""
        context = self._context
        shortest = {}
        for scenario in reversed(context.exploration.short_scenarios):  # a shorter one replaces a longer one
            if scenario.changes_state:
                shortest[scenario.call.function] = scenario
        return [
            scenario
            for operation, scenario in shortest.items()
            if context.target.is_coroutine(operation) and context.reaches(scenario)
        ]

    def _try(self, scenario: Scenario, moments: tuple[int, ...]) -> bool:
        """Apply the technique while the call is cancelled at these moments. Return whether to try later moments.

        The call is first cancelled without any other fault, which shows how many moments it has by itself. Later
        moments are pointless if that fails already, or if the call ends before it is cancelled.
        """
        try:
            moment_count = self._canceller.cancel(scenario, moments)
        except Violation:
            return False  # the cancellation alone fails, which ``cancel`` reports
        reaches_by_itself = moment_count >= moments[-1]

        tasks = self._context.session.tasks
        cancellations_before = tasks.cancellations
        if reaches_by_itself or self._technique.adds_waits:
            self._apply_technique(scenario, moments)
        cancellations = tasks.cancellations - cancellations_before
        self._context.count_fault(scenario.call, CANCELLATIONS, cancellations)
        waits_in_cleanup = moment_count > moments[0]
        if len(moments) == 1 and waits_in_cleanup:
            self._with_cleanup.append((scenario, moments[0]))
        return reaches_by_itself or cancellations > 0

    def _apply_technique(self, scenario: Scenario, moments: tuple[int, ...]) -> None:
        random_state = self._context.random.getstate()

        def attempt(patience_s: float) -> None:
            self._context.random.setstate(random_state)  # both attempts inject the same faults
            call = CancelledCall(scenario.call, Cancellation(moments, patience_s))
            self._technique.run_scenario(self._context, scenario._replace(call=call))

        retry_with_patience(attempt)

"""Runs rivals in a second task on the same handle, at the end of each wait of a coroutine.

These races are about the state in the handle, which no backend sees. So they are sampled, and need no scheduler.
"""

from collections import defaultdict
from collections.abc import Hashable, Sequence
from functools import partial

from fencepost.gate.building_blocks.rivals import draw_rivals, run_and_shrink
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.tasks import TaskPlan
from fencepost.gate.engine.trial import Trial
from fencepost.gate.techniques.interleave.trials import count_schedule
from fencepost.gate.violations.faults import TaskOvertaken
from fencepost.gate.violations.timeline import FaultEvent
from fencepost.model.base import LOCKED, Call
from fencepost.model.explore import Scenario
from fencepost.model.history import Operation
from fencepost.program.tasks import meanwhile

ROUNDS = 4  # each round draws new rivals for every scenario; all but the first may reuse handles
MAX_WAITS = 99  # a coroutine that waits more often than this is polling


def race_tasks(context: CheckContext, scenarios: Sequence[Scenario]) -> None:
    """Race the scenarios whose call is a coroutine, unless tasks must not share a handle."""
    target = context.target
    coroutines = [scenario for scenario in scenarios if target.is_coroutine(scenario.call.function)]
    if not target.options.shared or not coroutines:
        return
    races = _TaskRaces(context)
    for round_number in range(ROUNDS):
        for scenario in coroutines:
            races.run(scenario, may_reuse=round_number > 0)
        context.session.clients.close()  # a connection that tasks have shared is no longer traced, so replace it


class _TaskRaces:
    def __init__(self, context: CheckContext) -> None:
        self._context = context
        # For each outcome of a scenario, the waits after which every rival was locked out. Later rounds skip them.
        self._locked_waits: defaultdict[Hashable, set[int]] = defaultdict(set)

    def run(self, scenario: Scenario, *, may_reuse: bool) -> None:
        """Run new rivals after each wait of the call."""
        context = self._context
        session = context.session
        drawn = draw_rivals(context.random, context.target.model, scenario)
        rivals = [rival for rival in drawn if context.target.is_coroutine(rival.function)]
        if not rivals:
            return

        def run_trial(wait: int, _pause: None, calls: Sequence[Call]) -> Sequence[Operation]:
            return session.reuse.run(partial(_race_in_two_tasks, session, scenario, wait, calls), may_reuse=may_reuse)

        locked = self._locked_waits[scenario.outcome]
        for wait in sorted(set(range(MAX_WAITS)) - locked):
            operations = run_and_shrink(partial(run_trial, wait), None, rivals)
            if not operations:
                break
            count_schedule(context, scenario.call, len(operations))
            if all(operation.result == LOCKED for operation in operations):
                locked.add(wait)


def _race_in_two_tasks(session: Session, scenario: Scenario, wait: int, rivals: Sequence[Call]) -> Sequence[Operation]:
    """Run the rivals in another task on the same handle after the wait with this number. Return their operations."""
    trial = Trial(session, scenario)
    session.clients.open()
    moment = 2 * (wait + 1)  # a wait has two moments: its start and its end
    fault = TaskOvertaken((moment,))
    outcome = session.tasks.run(scenario.call, TaskPlan(tool=meanwhile, moments=[moment], rivals=rivals), fault)
    if outcome.moment_count < moment:
        return []
    trial.check(FaultEvent(fault, outcome.operation, tuple(outcome.rivals)))
    trial.check_final_state()
    return outcome.rivals

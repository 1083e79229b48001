"""Cancels the task of a call, as when a request times out. The program continues, on the same handle and on another.

The task is cancelled at the start and at the end of each wait; while a response is on its way; after another task has
used the same handle; and once more during its cleanup. If the call still returns, it must have taken effect; otherwise
it may or may not have. No lock may stay behind, the next write on the handle must not be lost, and nothing may keep
running once all handles are closed.
"""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass

from fencepost.gate.building_blocks.rivals import FIRST_RIVAL_TICKET
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.exploration import operation_parts
from fencepost.gate.stats import Stat
from fencepost.gate.target.async_libraries import uses_anyio
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Technique
from fencepost.gate.techniques.cancel.cancellation import CANCELLATIONS, Canceller
from fencepost.model.base import Ticket
from fencepost.model.explore import Scenario
from fencepost.model.queries import allowed_in_any_order
from fencepost.storage.base import ServerStorage

MAX_SCENARIOS = 12
NEVER = 10**6  # no call has this many moments

BEFORE_THE_RESPONSE = Stat("early", plural="before the response")
WITH_A_RIVAL = Stat("beside another", plural="after a concurrent call")
TWICE = Stat("twice", plural="during cleanup")


@dataclass(frozen=True)
class _Cancelled:
    """A cancellation that the target handled correctly. It is repeated under harder conditions."""

    scenario: Scenario
    moment: int
    moment_count: int
    """How many moments the call had, including the moments of its cleanup."""


class Cancel(Technique):
    name = "cancel"
    summary = "Cancels the task of a call at each await, as a request timeout does, and then makes more calls."

    def parts(self, target: Target) -> Sequence[str]:
        return operation_parts(target, coroutines=True)

    def run(self, context: CheckContext) -> None:
        target = context.target
        with context.session:
            canceller = Canceller(context, checks_cleanup=True)
            passed = _cancel_once(context, canceller)
            if isinstance(target.storage, ServerStorage):
                _cancel_before_response(context, canceller, passed)
            if target.options.shared:
                _cancel_after_rival(context, canceller, passed)
            if not uses_anyio():  # a cancelled scope stays cancelled, so a second time adds nothing
                _cancel_twice(context, canceller, passed)


def _cancel_once(context: CheckContext, canceller: Canceller) -> list[_Cancelled]:
    """Cancel each scenario at its moments. Return the cancellations to repeat, from one scenario for each outcome."""
    passed = []
    seen_outcomes: set[Hashable] = set()
    for scenario in context.scenarios(MAX_SCENARIOS):
        if not context.target.is_coroutine(scenario.call.function):
            continue
        moment_count = _dry_run(context, canceller, scenario)
        is_first = scenario.outcome not in seen_outcomes
        seen_outcomes.add(scenario.outcome)
        # The start and the end of a wait mostly behave alike, so similar scenarios get only the ends.
        moments = range(1, moment_count + 1) if is_first else range(2, moment_count + 1, 2)
        for moment in context.points(moments):
            context.count_fault(scenario.call, CANCELLATIONS)
            count_with_cleanup = canceller.cancel(scenario, (moment,))
            if is_first:
                passed.append(_Cancelled(scenario, moment, count_with_cleanup))
    return passed


def _dry_run(context: CheckContext, canceller: Canceller, scenario: Scenario) -> int:
    """Make the call without cancelling it, and return how many moments it has.

    Also record what the call leaves running by itself, so that later trials do not report that as a leak.
    """
    moment_count = canceller.cancel(scenario, (NEVER,))
    clients = context.session.clients
    clients.close()  # this collects the leaks
    clients.loops.accept_leaks()
    return moment_count


def _cancel_before_response(context: CheckContext, canceller: Canceller, passed: Sequence[_Cancelled]) -> None:
    for case in passed:
        moment_count = canceller.cancel(case.scenario, (case.moment,), delays_response=True)
        context.stats.tally(BEFORE_THE_RESPONSE, happened=moment_count >= case.moment)


def _cancel_after_rival(context: CheckContext, canceller: Canceller, passed: Sequence[_Cancelled]) -> None:
    for case in passed:
        call = case.scenario.call
        rival = call if call.ticket is None else call._replace(ticket=Ticket(FIRST_RIVAL_TICKET))
        if allowed_in_any_order(context.target.model, case.scenario.before, [[call], [rival]]):
            moment_count = canceller.cancel(case.scenario, (case.moment,), rivals=[rival])
            context.stats.tally(WITH_A_RIVAL, happened=moment_count >= case.moment)


def _cancel_twice(context: CheckContext, canceller: Canceller, passed: Sequence[_Cancelled]) -> None:
    for case in passed:
        for second in range(case.moment + 1, case.moment_count + 1, 2):  # once in each wait of the cleanup
            moment_count = canceller.cancel(case.scenario, (case.moment, second))
            context.stats.tally(TWICE, happened=moment_count >= second)

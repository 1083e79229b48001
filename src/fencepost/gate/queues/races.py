"""The races of a queue. The roles tell which calls compete for a job, so the likeliest races come first.

In each situation, a call that has work to do races with each other such call, and with a worker that takes the job
over. The calls that should have nothing to do follow. Each race is explored with one preemption, as far as the budget
goes, and what remains of that goes to more preemptions.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

from fencepost.gate.engine.clients import SECOND_CLIENT
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.trial import Trial
from fencepost.gate.queues.breaches import Breaches, collecting_breaches
from fencepost.gate.queues.situations import (
    PUT_A,
    PUT_B,
    T1,
    T2,
    Situation,
    claim,
    present,
    roles_with_work,
    scenario_of,
    situations,
)
from fencepost.gate.results import Priority
from fencepost.gate.stats import TOTAL, Stat
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, Technique
from fencepost.gate.techniques.interleave import technique as interleave
from fencepost.gate.techniques.interleave.explorer import Explorer, Limits
from fencepost.gate.techniques.interleave.races import Race, with_own_tickets
from fencepost.gate.techniques.interleave.second_open import OPENS, SECOND_OPEN
from fencepost.gate.violations.problems import AfterSecondOpen, WrongResult
from fencepost.model.base import RESTART, Call, Raised
from fencepost.model.explore import Scenario
from fencepost.model.queue_guarantees import HOLDER_ACCEPTED, ONE_HOLDER, TICKET_ROLES, Role
from fencepost.model.queue_habits import SWEEP, Calls
from fencepost.model.queue_judge import QueueJudge

ROLES_BY_PRIORITY = (Role.CLAIM, Role.SWEEP, Role.NACK, Role.ACK, Role.EXTEND, Role.PUT)

SCHEDULES_PER_ROLE = 120
"""At an effort of 1, a check begins no further race after this many."""
SHORT_RIVAL = 2  # as in a sweep and a claim
RACES_LEFT = Stat("races left", plural="races left to a higher effort", is_trial=False)

ONE_PREEMPTION = Limits(interleave.SCHEDULES_PER_RACE, preemptions=1, reduced=interleave.REDUCED_AT_FIRST)
TWO_PREEMPTIONS = Limits(interleave.SCHEDULES_PER_SEQUENCE, preemptions=2, reduced=interleave.REDUCED_IN_DEPTH)


class QueueRaces(Technique):
    name = interleave.Interleave.name
    summary = interleave.Interleave.summary
    profile = Profile(
        races_in_threads=True, priorities=dict.fromkeys([Role.CLAIM, Role.SWEEP, SECOND_OPEN], Priority.LIKELY)
    )

    def parts(self, target: Target) -> Sequence[str]:
        if target.options.single_client:
            return []
        roles = [role.value for role in ROLES_BY_PRIORITY if role in roles_with_work(target)]
        return [*roles, *([SECOND_OPEN] if target.recovered_parts else [])]

    def run(self, context: CheckContext) -> None:
        judge = context.target.judge
        assert judge
        with context.session, collecting_breaches(context) as breaches:
            if context.part == SECOND_OPEN:
                _check_second_open(context, judge)
                return
            starts = [
                (each, call) for each in situations(judge) for call in each.calls if call.function == context.part
            ]
            context.stats[TOTAL] += len(starts)
            scenarios = [(each, scenario_of(judge, each.prefix, call)) for each, call in starts]
            reached = [(each, scenario) for each, scenario in scenarios if context.set_up(scenario)]
            interleave.with_explorer(context, lambda explorer: _explore(context, explorer, breaches, judge, reached))


def _explore(
    context: CheckContext,
    explorer: Explorer,
    breaches: Breaches,
    judge: QueueJudge,
    scenarios: Sequence[tuple[Situation, Scenario]],
) -> None:
    likely = [_race(scenario, rivals) for each, scenario in scenarios for rivals in _competitors(each, scenario.call)]
    likely.sort(key=lambda race: len(race.rivals[0]) > SHORT_RIVAL)  # a long one can take half of the budget
    others = [
        _race(scenario, rivals) for each, scenario in scenarios for rivals in _bystanders(each, scenario.call, judge)
    ]
    budget = interleave.budget(context, SCHEDULES_PER_ROLE)
    context.stats[RACES_LEFT] = 0  # the explorer may have had to start over
    for race in [*likely, *others]:
        if explorer.spent < budget:
            breaches.run(partial(explorer.explore, race, ONE_PREEMPTION))
        else:
            context.stats[RACES_LEFT] += 1
    if not breaches.found:
        explorer.deepen(TWO_PREEMPTIONS, until=budget / 2)  # one such race can take half of the budget


def _competitors(situation: Situation, call: Call) -> Iterator[Calls]:
    """Yield the rivals that want the same job. A pair of calls is left to the check of the earlier one."""
    takeover = situation.takeover if RESTART not in situation.takeover else ()
    if takeover:
        yield takeover
    for other in situation.calls[situation.calls.index(call) :]:
        if other.function == Role.PUT:
            yield (PUT_B,)
        elif (other,) != takeover and not _is_same_worker(call, other):
            yield (other,)


def _is_same_worker(call: Call, other: Call) -> bool:
    """Return whether one thread makes both calls. A heartbeat has a thread of its own."""
    has_same_ticket = call.function in TICKET_ROLES and call.arguments == other.arguments
    return has_same_ticket and (call.function == Role.EXTEND) == (other.function == Role.EXTEND)


def _bystanders(situation: Situation, call: Call, judge: QueueJudge) -> Iterator[Calls]:
    """Yield the rivals that should not matter, but may see the call half done, or finish its job meanwhile."""
    habits = judge.habits
    if Role.SWEEP in habits.roles and SWEEP not in situation.calls:
        yield SWEEP, claim(T1)
    elif not any(other.function == Role.CLAIM for other in situation.calls):
        yield (claim(T1),)
    if situation.takeover and RESTART not in situation.takeover and (ticket := situation.takeover[-1].ticket):
        yield *situation.takeover, present(Role.ACK, ticket)
    if PUT_B not in situation.prefix and call != PUT_A:
        yield (PUT_B,)


def _race(scenario: Scenario, rivals: Calls) -> Race:
    """Give the rival tickets of its own. A ticket that it presents is that of its last claim, if it has made one."""
    calls = with_own_tickets(rivals, actor=0)
    own = {old.ticket: new.ticket for old, new in zip(rivals, calls, strict=True) if old.ticket}
    renamed = [call._replace(arguments=tuple(own.get(each, each) for each in call.arguments)) for call in calls]
    return Race(scenario, (tuple(renamed),))


def _check_second_open(context: CheckContext, judge: QueueJudge) -> None:
    """Start a second process while the first one holds a job."""
    trial = Trial(context.session)
    for call in (PUT_A, *judge.habits.after_put, claim(T1)):
        trial.call_and_check(call)
    context.stats[OPENS] += 1
    second = trial.call(claim(T2), SECOND_CLIENT)
    trial.record_unchecked(second)
    if second.result is not None and not isinstance(second.result, Raised):
        guarantee, problem = ONE_HOLDER, WrongResult(second, expected=(None,))
    elif trial.can_call(ack := present(Role.ACK, T1)):
        first = trial.call(ack)
        trial.record_unchecked(first)
        if first.result in (True, None):
            return
        guarantee, problem = HOLDER_ACCEPTED, WrongResult(first, expected=(True,))
    else:
        return
    if guarantee not in judge.waived:
        raise replace(trial.violation(AfterSecondOpen(problem)), history=None, guarantee=guarantee)

"""The situations of a queue in which a race or a fault can do harm. They take the place of an explored state space.

A judge allows many outcomes, so most of its states are ones that the real queue never reaches. And its silent calls all
look alike, so a sample of them would miss the one sweep that has work to do.
"""

from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from random import Random

from fencepost.gate.engine.exploration import Exploration
from fencepost.gate.target.target import Target
from fencepost.model.base import RESTART, WAIT, Call, Ticket
from fencepost.model.explore import Scenario
from fencepost.model.queries import steps
from fencepost.model.queue_guarantees import TICKET_ROLES, Role
from fencepost.model.queue_habits import POLL, SWEEP, Calls, wait
from fencepost.model.queue_judge import JOB_NAMES, QueueJudge, State

T1, T2, T3 = Ticket(1), Ticket(2), Ticket(3)
PUT_A, PUT_B = (Call(Role.PUT.value, (name,)) for name in JOB_NAMES)


def claim(ticket: Ticket) -> Call:
    return Call(Role.CLAIM.value, ticket=ticket)


def present(role: Role, ticket: Ticket) -> Call:
    return Call(role.value, (ticket,))


def uses_of(ticket: Ticket, judge: QueueJudge) -> Calls:
    """Return each call that the worker of a ticket can make."""
    return tuple(present(role, ticket) for role in TICKET_ROLES if role in judge.habits.roles)


@dataclass(frozen=True)
class Situation:
    """Some calls on a new storage, and what can happen next."""

    prefix: Calls
    calls: Calls
    """The calls that have work to do."""
    takeover: Calls = ()
    """The calls with which another worker gets the job from here, if there are any. The last one is a claim."""


def situations(judge: QueueJudge) -> Iterator[Situation]:
    """Yield the situations that the queue can be put in, those with the most bugs first."""
    habits = judge.habits
    for situation in _all_situations(judge):
        has_claimed = any(call.ticket not in (None, POLL.ticket) for call in situation.prefix)
        if habits.tickets_travel or not has_claimed:
            yield situation
        elif habits.has_one_process or not habits.restart_ends_leases:  # otherwise, the snapshot would end the lease
            calls = tuple(call for call in situation.calls if call.function not in TICKET_ROLES)
            yield Situation(situation.prefix, calls, situation.takeover)


def roles_with_work(target: Target) -> set[str]:
    """Return the roles that have work to do in some situation."""
    assert target.judge
    return {call.function for situation in situations(target.judge) for call in situation.calls}


def _all_situations(judge: QueueJudge) -> Iterator[Situation]:
    habits = judge.habits
    waiting = (PUT_A, *habits.after_put)
    held = (*waiting, claim(T1))
    both_held = (*held, PUT_B, *habits.after_put, claim(T2))

    yield from _on_the_way((PUT_A,), habits.after_put, T1)
    late_calls = uses_of(T1, judge) if habits.has_takeovers else ()
    yield from _on_the_way(held, habits.after_crash or (), T2, late_calls, first_step=1)
    if SWEEP in habits.chores and SWEEP not in (habits.after_crash or ()):  # a claim needs no sweep, or none helps
        yield Situation((*held, wait(habits.long_s)), (SWEEP, *late_calls), (claim(T2),))
    takeover = (*habits.after_crash, claim(T2)) if habits.after_crash and habits.has_takeovers else ()
    yield Situation(held, uses_of(T1, judge), takeover)
    yield Situation((), (PUT_A,), (*habits.after_put, claim(T1)))
    if habits.after_nack is not None:
        yield from _on_the_way((*held, present(Role.NACK, T1)), habits.after_nack, T2)
    yield Situation((PUT_A, PUT_B, *habits.after_put), (claim(T1),), (claim(T1),))
    if takeover:
        yield Situation((*held, *takeover), (*uses_of(T2, judge), *uses_of(T1, judge)))
        yield from _on_the_way(both_held, habits.after_crash or (), T3, first_step=1)
    yield Situation(both_held, (present(Role.ACK, T1), *uses_of(T2, judge)))


def _on_the_way(
    start: Calls, recipe: Calls, ticket: Ticket, other_calls: Calls = (), first_step: int = 0
) -> Iterator[Situation]:
    """Yield the situation before each call of a recipe, and before the claim that follows it."""
    way = (*recipe, claim(ticket))
    for index in range(first_step, len(way)):
        if way[index].function != WAIT and way[index] != RESTART:
            yield Situation((*start, *way[:index]), (way[index], *other_calls), way[index:])


def scenario_of(judge: QueueJudge, prefix: Calls, call: Call) -> Scenario:
    """Return the scenario in which each call has the outcome that it has in a plain queue."""
    state: State = judge.empty
    for earlier in prefix:
        state, _ = _plain_step(judge, state, earlier)
    return Scenario(prefix, state, call, *_plain_step(judge, state, call))


def _plain_step(judge: QueueJudge, state: State, call: Call) -> tuple[State, object]:
    outcomes = steps(judge, state, call)
    if call == POLL:
        return next((outcome for outcome in outcomes if outcome[1] is None), outcomes[0])
    return outcomes[0]


class QueueExploration(Exploration):
    """The scenarios of the situations."""

    def __init__(self, target: Target) -> None:
        super().__init__(target)
        assert target.judge
        self._judge = target.judge

    @cached_property
    def scenarios(self) -> Sequence[Scenario]:
        judge = self._judge
        return [scenario_of(judge, each.prefix, call) for each in situations(judge) for call in each.calls]

    @cached_property
    def short_scenarios(self) -> Sequence[Scenario]:
        """The first scenario of each role."""
        first: dict[str, Scenario] = {}
        for scenario in self.scenarios:
            first.setdefault(scenario.call.function, scenario)
        return list(first.values())

    def behavior_of(self, scenario: Scenario) -> Hashable:
        """No two situations are alike."""
        return scenario.prefix, scenario.call

    def writes(self, random: Random, limit: int) -> list[Call]:  # noqa: ARG002 - there is nothing to choose
        """Return the life of a job in which each role writes, and a second job that waits meanwhile."""
        habits = self._judge.habits
        calls = [PUT_A, *habits.after_put, claim(T1)]
        latest = T1
        if Role.EXTEND in habits.roles:
            calls.append(present(Role.EXTEND, latest))
        for ending, recipe in ((None, habits.after_crash), (Role.NACK, habits.after_nack)):
            if recipe is not None and RESTART not in recipe:  # each power loss is followed by a restart anyway
                calls += [present(ending, latest)] if ending else []
                latest = Ticket(latest.number + 1)
                calls += [*recipe, claim(latest)]
        return [*calls, PUT_B, present(Role.ACK, latest)]

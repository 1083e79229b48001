"""The moves of the search: what can happen next to some jobs. Most are single calls that the roles declare.

The others let time pass, or repeat calls, so that the search need not take a step for each attempt or each heartbeat.
"""

import math
from collections.abc import Collection, Hashable, Iterator
from itertools import islice
from typing import NamedTuple

from fencepost.gate.queues.stages import (
    Attempt,
    Phase,
    attempt_of,
    is_fresh,
    is_limit,
    jobs_in,
    length_of_lease,
    phase_of,
)
from fencepost.model.base import WAIT, Call
from fencepost.model.queues.calls import POLL, Calls, claim, claimed_by, presented_ticket, rounded, seconds_in, wait
from fencepost.model.queues.habits import UNLIMITED
from fencepost.model.queues.jobs import Job, Jobs, job_of
from fencepost.model.queues.judge import State, free_workers
from fencepost.model.queues.outcomes import Effect
from fencepost.model.queues.roles import ROLES, Role, roles_of
from fencepost.model.queues.terms import TIMED_CLAIMS, Terms

NEARLY_SHARE = 0.9  # of a stated lease
MAX_HEARTBEATS = 64


class Move(NamedTuple):
    kind: Hashable
    """Equal for the moves that do the same in different states."""
    calls: Calls
    leads_on: bool = True
    """Whether the search goes on from the state after the move."""


def moves_from(terms: Terms, states: Collection[State]) -> list[Move]:
    """Return one move of each kind, the most ordinary first."""
    moves: list[Move] = []
    for move in _Mover(terms, states).moves():
        if all(move.kind != other.kind and move.calls != other.calls for other in moves):
            moves.append(move)
    return moves


def calls_with_work(terms: Terms, states: Collection[State]) -> dict[Hashable, Call]:
    """Return the calls of all roles by their kind. Of the stale tickets of a job, they have only one."""
    jobs = jobs_in(states)
    calls: dict[Hashable, Call] = {}
    for role in roles_of(terms):
        for call in role.work(role, jobs, next(free_workers(states))):
            job = job_of(jobs, presented_ticket(call))
            calls.setdefault((role.name, job and (job.name, job.holder == presented_ticket(call))), call)
    return calls


def ending(terms: Terms, states: Collection[State]) -> Calls:
    """Return the calls that show whether the live leases are intact. A backoff may hide that from a claim alone.

    The holders then die instead of finishing their jobs, if they can, so that the drain must find those, too.
    """
    held = [job for job in jobs_in(states) if job.is_held]
    if not held:
        return ()
    calls = []
    if all(is_fresh(terms, job) for job in held):
        calls.append(terms.short_wait(min(length_of_lease(terms, job) for job in held)))
    calls += [*terms.habits.sweeps, claim(next(free_workers(states)))]
    refusing = [role for role in roles_of(terms) if role.name in terms.habits.refusing]
    if refusing:
        gentlest = min(refusing, key=lambda role: (role.effect is Effect.FINISHES, role.effect is Effect.RELEASES))
        calls += [gentlest(job.holder) for job in held]
    return tuple(calls)


class _Mover:
    def __init__(self, terms: Terms, states: Collection[State]) -> None:
        self._terms = terms
        self._habits = terms.habits
        self._states = states
        self._jobs: Jobs = jobs_in(states)
        self._free = next(free_workers(states))

    def moves(self) -> Iterator[Move]:
        # A waiver of the fence excuses much of what follows a late ticket, so only that job's next claim is of use.
        is_after_late_ticket = any(job.fences for job in self._jobs)
        for job in self._jobs:
            yield from self._passing_time(job, is_after_late_ticket=is_after_late_ticket)
        for kind, call in calls_with_work(self._terms, self._states).items():
            if not (is_after_late_ticket and call.arguments):
                yield Move(kind, (call,), leads_on=not (is_after_late_ticket and call.ticket))
        for job in self._jobs:
            if is_fresh(self._terms, job) and not (job.extension_s or is_after_late_ticket):
                yield from self._to_the_last_attempt(job)
                yield from self._takeover(job)
                yield from self._heartbeats(job)
                if len(self._jobs) == 1:
                    yield from self._during_one_lease(job)

    def _passing_time(self, job: Job, *, is_after_late_ticket: bool) -> Iterator[Move]:
        terms = self._terms
        phase = phase_of(terms, job)
        if is_fresh(terms, job) and not is_after_late_ticket:
            yield Move("short wait", (terms.short_wait(length_of_lease(terms, job)),))
        if phase in (Phase.DEAD, Phase.DONE):
            return
        if not job.way_back:
            if job.is_held or not job.claims:
                yield Move("long wait", (wait(self._habits.long_s),))
            return
        way_back = claimed_by(self._free, job.way_back)
        yield Move(("step back", job.name), way_back[:1])
        if phase is not Phase.HELD:
            yield Move(("all the way back", job.name), way_back)

    def _takeover(self, job: Job) -> Iterator[Move]:
        """Single steps lead there, too, but a stale ticket must not come so late that a small budget misses it."""
        if len(self._jobs) == job.claims == 1 and job.way_back is not None:
            yield Move("take over", claimed_by(self._free, (*job.way_back, POLL)))

    def _to_the_last_attempt(self, job: Job) -> Iterator[Move]:
        terms = self._terms
        habits = self._habits
        if attempt_of(terms, job) is Attempt.LAST or job.claims > 1:
            return
        is_limited = is_limit(terms, terms.crash_limit)
        # Without a limit, the crashes show whether they use up the attempts that failures do.
        if habits.after_crash is not None and (is_limited or (terms.limits_failures and len(self._jobs) == 1)):
            pause = wait(max(habits.long_s, 2 * max(habits.crash_delays_s, default=0)))
            recipe = [pause if call.function == WAIT else call for call in habits.after_crash]
            workers = islice(free_workers(self._states), terms.crash_limit - job.claims)
            calls = [call for ticket in workers for call in claimed_by(ticket, (*recipe, claim(ticket)))]
            yield Move(("crash to the last", job.name), tuple(calls), leads_on=is_limited)
        if habits.after_nack is not None and is_limit(terms, terms.failure_limit) and job.holder:
            for role in self._roles_that(Effect.RELEASES):
                failure = (role(job.holder), *claimed_by(job.holder, habits.after_nack), claim(job.holder))
                yield Move((role.name, "to the last", job.name), failure * (terms.failure_limit - job.claims))

    def _heartbeats(self, job: Job) -> Iterator[Move]:
        """Extend one ticket for longer than a lease. Its own job must stay, and that of a dead worker come back."""
        until_back = self._terms.until_back
        if until_back is None or job.claims > TIMED_CLAIMS or any(not each.is_held for each in self._jobs):
            return
        pause = self._terms.short_wait(self._terms.extension_s)
        count = math.ceil(seconds_in(until_back[:1]) / seconds_in([pause]))
        looks = claimed_by(self._free, until_back[1:])
        for role in self._roles_that(Effect.KEEPS) if count <= MAX_HEARTBEATS else ():
            for ticket in job.tickets:
                is_anyone_dead = len(self._jobs) > 1 or ticket != job.holder
                calls = (role(ticket), *(pause, role(ticket)) * count, *(looks if is_anyone_dead else ()))
                yield Move((role.name, "again and again", job.name, ticket == job.holder), calls, leads_on=False)

    def _during_one_lease(self, job: Job) -> Iterator[Move]:
        terms = self._terms
        if self._habits.sweeps:
            yield Move("many sweeps", self._habits.sweeps * UNLIMITED, leads_on=False)
        if terms.options.lease_s:
            yield Move("nearly the stated lease", (wait(rounded(NEARLY_SHARE * terms.lease_s)),), leads_on=False)
        if job.until_due:
            yield Move("past the stated lease", claimed_by(self._free, job.until_due), leads_on=False)
        if job.claims > 1:
            return
        # A client repeats a call whose response was lost, or releases its job in a ``finally`` block.
        for first in self._roles_that(Effect.FINISHES, Effect.RELEASES):
            for second in self._roles_that(*Effect):
                yield Move((first.name, second.name), (first(job.holder), second(job.holder)), leads_on=False)

    def _roles_that(self, *effects: Effect) -> list[Role]:
        return [ROLES[name] for name in self._habits.roles if ROLES[name].effect in effects]

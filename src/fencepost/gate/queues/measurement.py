"""Measures the habits of a queue, by experiments with one job. Time is simulated, so even a month passes at once.

A measurement must not excuse the bug that it runs into. So a lease below ``MIN_LEASE_S`` counts as that long, and a job
that never comes back has no limit of one attempt, but is lost. The search then reports both.
"""

import contextlib
import math
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from functools import partial
from typing import Any

from fencepost.base.errors import ConfigError
from fencepost.gate.engine.pickling import Unpicklable, independent_copy
from fencepost.gate.engine.session import Session
from fencepost.gate.inference.imprints import digests_of
from fencepost.gate.queues.judges import judge_of, judged_by
from fencepost.gate.target.operations import operation_error
from fencepost.gate.violations.timeline import format_result
from fencepost.model.base import RESTART, WAIT, Call, Raised, Ticket
from fencepost.model.history import Operation
from fencepost.model.queues.calls import DAY_S, JOB_NAMES, POLL, Calls, claim, wait
from fencepost.model.queues.drain import has_claimed
from fencepost.model.queues.habits import MIN_LEASE_S, UNLIMITED, Habits
from fencepost.model.queues.judge import QueueJudge
from fencepost.model.queues.outcomes import Effect
from fencepost.model.queues.roles import ACK, CLAIM, EXTEND, NACK, PUT, ROLES, SWEEP, Role
from fencepost.model.queues.terms import SURE_SHARE, Terms
from fencepost.storage.parts import Part

JOB = JOB_NAMES[0]
LONGEST_S = 30 * DAY_S
MIN_LONG_WAIT_S = 60  # the lock of a sweeper, for example, may outlast a short lease
COVERED_BACKOFFS = 6  # later ones can take days
WAITS_PER_LIFE = 8  # a sequence and its drain must end before the job expires
PRECISION = 1.03
ROUND_STEPS_S = (DAY_S, 3600, 60, 10, 5, 1, 0.1, 0.01)


def measure(session: Session) -> Habits:
    """Return the habits of the queue, and set the ``recovered_parts`` of the session's target.

    Raise ``ConfigError`` if not even a put and a claim work.
    """
    return _Laboratory(session, judge_of(session.target).terms).measure()


class _Experiment:
    """Sequential calls on a new storage."""

    def __init__(self, session: Session, judge: QueueJudge) -> None:
        session.go_to(None)
        self._latest = Ticket(0)
        self._session = session
        self._judge = judge

    def call(self, call: Call) -> Operation:
        """Make a call. Each job goes to a new worker, so that no measurement depends on what a worker has done."""
        if call.ticket:
            call = self._next_claim
        operation = self._session.invoker.call(call, self._judge.client_for(call))
        self._session.call_log.completed.append(operation)  # for the report, if a later call hangs
        if call.ticket and has_claimed(operation):
            self._latest = call.ticket
        return operation

    def follow(self, calls: Iterable[Call]) -> "_Experiment":
        for call in calls:
            self.call(call)
        return self

    def with_an_idle_worker(self) -> "_Experiment":
        """Start the next worker now. Otherwise its ``open`` might be what brings a job back."""
        self._session.clients.open(self._judge.client_for(self._next_claim))
        return self

    @property
    def _next_claim(self) -> Call:
        return claim(Ticket(self._latest.number + 1))

    def claim(self) -> object:
        """Return the job that the next worker gets, or None."""
        operation = self.call(POLL)
        return operation.result if has_claimed(operation) else None

    def claims_at_once(self) -> bool:
        """Return whether the job is there. A claim that takes longer than usual only shows that it comes later."""
        operation = self.call(POLL)
        return has_claimed(operation) and operation.seconds < self._judge.terms.habits.claim_s + MIN_LEASE_S

    def answer(self, role: Role, ticket: Ticket | None = None) -> object:
        """Call a role, by default with the latest ticket."""
        return self.call(role(ticket or self._latest)).result

    def is_accepted(self, role: Role) -> bool:
        return self.answer(role) in (True, None)

    def after(self, role: Role) -> "_Experiment":
        self.answer(role)
        return self

    def seconds_until_claimed(self, chores: Calls, first_s: float = 1) -> float | None:
        """Claim after longer and longer waits. Return the time until the job is there, or None if it never is."""
        total_s = step_s = 0.0
        while total_s < LONGEST_S:
            total_s += step_s
            operation = self.follow([wait(step_s), *chores] if step_s else chores).call(POLL)
            total_s += operation.seconds
            if has_claimed(operation):
                return total_s
            step_s = max(total_s, first_s)
        return None


class _Laboratory:
    """Each step adds to ``_habits``, and may rely on the earlier ones."""

    def __init__(self, session: Session, terms: Terms) -> None:
        self._session = session
        self._options = terms.options
        self._habits = replace(terms.habits, chores=(SWEEP(),) if SWEEP.name in terms.habits.roles else ())
        self._ticket_roles = [ROLES[name] for name in terms.habits.roles if ROLES[name].effect]

    def measure(self) -> Habits:
        self._measure_first_claim()
        self._measure_restart()
        self._measure_memory()
        self._measure_life()
        self._measure_attempts()
        self._measure_lease()
        self._measure_backoff()
        self._measure_answers()
        self._measure_tickets()
        return self._habits

    def _learn(self, **habits: Any) -> None:
        self._habits = replace(self._habits, **habits)

    def _empty(self) -> _Experiment:
        return _Experiment(self._session, QueueJudge(Terms(self._options, self._habits)))

    def _waiting(self) -> _Experiment:
        return self._empty().follow([PUT(JOB), *self._habits.after_put])

    def _held(self) -> _Experiment:
        experiment = self._waiting()
        if not experiment.claim():
            raise self._mistake(CLAIM, "finds a job that was just put only sometimes")
        return experiment

    def _failed(self) -> _Experiment:
        return self._held().after(NACK)

    def _mistake(self, role: Role, reason: str) -> ConfigError:
        return operation_error(self._session.target.function(role.name), reason, remedy=role.usage)

    # The steps

    def _measure_first_claim(self) -> None:
        experiment = self._empty()
        on_empty = experiment.call(POLL).result
        if on_empty is not None and not isinstance(on_empty, Raised):
            raise self._mistake(CLAIM, f"returns the job {on_empty!r} from an empty queue")
        self._learn(empty_error=on_empty.error if on_empty else "")

        experiment = self._empty()
        if isinstance(result := experiment.call(PUT(JOB)).result, Raised):
            raise self._mistake(PUT, format_result(result))
        result = experiment.call(POLL).result
        if result is None or isinstance(result, Raised):  # a new job may be scheduled, like a retry
            delay_s = experiment.seconds_until_claimed(self._habits.chores)
            if delay_s is None:
                outcome = format_result(result) if result else "returns nothing"
                raise self._mistake(CLAIM, f"{outcome} after put({JOB!r})")
            self._learn(after_put=(*([wait(delay_s)] if delay_s else []), *self._habits.chores))
            result = self._waiting().claim()
        if result != JOB:
            reason = f"returns the job {result!r} after put({JOB!r}), but must return the string that was put"
            raise self._mistake(CLAIM, reason)
        self._learn(claim_s=self._waiting().call(POLL).seconds)

    def _measure_restart(self) -> None:
        """See what a new process does with a job that was running, as in ``UPDATE jobs SET state = 'new'``."""
        self._waiting()
        always = self._changed_by_open()
        self._held()
        if recovered := sorted(self._changed_by_open() - always):
            self._session.target.recovered_parts = recovered
            self._learn(has_one_process=True, restart_ends_leases=True)
        elif self._held().follow([RESTART]).claim() and not self._held().claim():  # the lease is a lock of its process
            self._learn(restart_ends_leases=True)

    def _changed_by_open(self) -> set[Part]:
        before = self._session.snapshots.take_within_trial()
        self._session.clients.restart()
        after = self._session.snapshots.take_within_trial()
        old, new = (digests_of(self._session.storage.logical_content(each.content)) for each in (before, after))
        return {part for part in old.keys() | new.keys() if old.get(part) != new.get(part)}

    def _measure_memory(self) -> None:
        """See whether a handle is as good as new after a trial. It may still be busy, or have prefetched a job."""
        reuse = self._session.reuse
        with reuse.on_new_handles(), reuse.on_reused_handles(), contextlib.suppress(Exception):
            self._waiting().follow([PUT(JOB_NAMES[1]), *self._habits.after_put]).claim()
            forgets = self._empty().claim() is None and self._waiting().claim() == JOB
            self._learn(handles_forget=forgets and not self._habits.has_one_process)

    def _measure_life(self) -> None:
        def is_alive(seconds: float) -> bool:
            return bool(self._waiting().follow([wait(seconds), *self._habits.chores]).claim())

        if not is_alive(LONGEST_S):
            self._learn(life_s=_boundary(is_alive, MIN_LEASE_S, LONGEST_S))

    def _measure_attempts(self) -> None:
        """Also choose the long wait, and find the calls that bring a job back."""
        crashes = self._delays(self._held())
        if not crashes:  # many queues look for abandoned jobs only when a process starts
            chores = self._habits.chores
            self._learn(chores=(*chores, RESTART))
            if not (crashes := self._delays(self._held())):
                self._learn(chores=chores)
        has_nack = NACK.name in self._habits.roles
        failures = self._delays(self._held(), ending=NACK) if has_nack else []
        self._learn(
            crash_attempts=len(crashes) + 1,
            failure_attempts=len(failures) + 1 if has_nack else UNLIMITED,
            crash_delays_s=tuple(crashes),
        )

        covered = max(COVERED_BACKOFFS, self._options.attempts or 0)
        delays = [*crashes[:covered], *failures[:covered]]
        limit_s = min(DAY_S, (self._habits.life_s or math.inf) / WAITS_PER_LIFE)
        long_s = min(max([MIN_LONG_WAIT_S, *(2 * delay for delay in delays)]), limit_s)
        long_s = math.ceil(max([long_s, *crashes[:1], *failures[:1]]))
        too_long = [index for each in (crashes, failures) for index, delay in enumerate(each) if delay > long_s]
        self._learn(long_s=long_s, covered_attempts=min([covered, *too_long]) + 1)
        if crashes:
            self._learn(after_crash=self._recipe(self._held, needs_time=self._has_timed_lease))
        if failures:
            self._learn(after_nack=self._recipe(self._failed, needs_time=False))

    @property
    def _has_timed_lease(self) -> bool:
        return not (self._habits.restart_ends_leases and self._habits.sweeps_in_open)

    def _delays(self, experiment: _Experiment, ending: Role | None = None) -> list[float]:
        """Return about how long the job takes to come back after each attempt. Without an ending, each one crashes."""
        delays: list[float] = []
        while len(delays) + 1 < max(UNLIMITED, (self._options.attempts or 0) + 1):
            if ending:
                experiment.answer(ending)
            first_s = max(1, delays[-1] / 2) if delays else 1
            seconds = experiment.seconds_until_claimed(self._habits.chores, first_s)
            if seconds is None:
                break
            delays.append(seconds)
        return delays

    def _recipe(self, start: Callable[[], _Experiment], *, needs_time: bool) -> Calls | None:
        """Return the simplest calls after which the job can be claimed."""
        for recipe in dict.fromkeys(self._recipes()):
            begins_with_wait = bool(recipe) and recipe[0].function == WAIT
            if (begins_with_wait or not needs_time) and start().with_an_idle_worker().follow(recipe).claims_at_once():
                return recipe
        return None

    def _recipes(self) -> Iterator[Calls]:
        pause = wait(self._habits.long_s)
        chores = self._habits.chores
        yield from [(), chores, (pause,), (pause, *chores), (POLL,), (pause, POLL)]
        # A backoff may follow, or the first sweep may only mark the job.
        yield from [(pause, *chores, pause), (pause, POLL, pause), (pause, *chores) * 2, (pause, *chores) * 3]
        yield (pause, *chores, POLL) * 3

    def _measure_lease(self) -> None:
        if self._habits.after_crash is None or not self._has_timed_lease:
            return
        pause, *rest = self._habits.after_crash  # only the first wait is shortened, so that a backoff does not count
        too_long_s = pause.arguments[0]

        def is_kept(seconds: float, start: Callable[[], _Experiment] = self._held) -> bool:
            return not start().follow([wait(seconds), *rest]).claims_at_once()

        def is_accepted(role: Role, seconds: float) -> bool:
            return self._held().follow([wait(seconds), *self._habits.sweeps]).is_accepted(role)

        back_s = lease_s = _boundary(is_kept, MIN_LEASE_S, too_long_s)
        for role in self._ticket_roles:  # a backoff or a grace period may follow the lease
            if not is_accepted(role, SURE_SHARE * lease_s) and is_accepted(role, 0):
                lease_s = _boundary(partial(is_accepted, role), MIN_LEASE_S, lease_s)
        self._learn(lease_s=lease_s, grace_s=back_s - lease_s)

        def lasts(seconds: float) -> bool:
            return is_kept(seconds + back_s - lease_s, lambda: self._held().after(EXTEND))

        if EXTEND in self._ticket_roles and lease_s > MIN_LEASE_S and not lasts(SURE_SHARE * lease_s):
            self._learn(extension_s=_boundary(lasts, MIN_LEASE_S, lease_s))

    def _measure_backoff(self) -> None:
        recipe = self._habits.after_nack or ()
        if recipe and recipe[0].function == WAIT:
            pause, *rest = recipe

            def is_kept(seconds: float) -> bool:
                return not self._failed().follow([wait(seconds), *rest]).claims_at_once()

            self._learn(backoff_s=_boundary(is_kept, ROUND_STEPS_S[-1], pause.arguments[0]))

    def _measure_answers(self) -> None:
        """See what each role tells a holder, and a worker whose job is done. One that says nothing shows less."""
        affirming = [role for role in self._ticket_roles if self._held().answer(role) is True]
        refusing = [role for role in self._ticket_roles if role in affirming or self._answer_if_stale(role) is not None]
        self._learn(affirming=tuple(map(str, affirming)), refusing=tuple(map(str, refusing)))

    def _answer_if_stale(self, role: Role) -> object:
        experiment = self._held()
        if self._habits.has_takeovers:
            experiment.follow(self._habits.after_crash or ()).claim()
        return experiment.after(ACK).answer(role, Ticket(1))

    def _measure_tickets(self) -> None:
        """A ticket does not travel if it holds a connection, or if each handle makes up the name of a worker."""
        session = self._session

        def outcome_of(role: Role, *, on_new_handle: bool) -> tuple[bool, object]:
            experiment = self._held()
            if on_new_handle:
                independent_copy(session.call_log.tickets)  # a snapshot would drop them in silence
                session.snapshots.restore(session.snapshots.take_within_trial())
            recipe = self._habits.after_nack if role.effect is Effect.RELEASES else self._habits.after_crash
            return experiment.is_accepted(role), experiment.follow(recipe or ()).claim()

        def travels(role: Role) -> bool:
            return outcome_of(role, on_new_handle=True) == outcome_of(role, on_new_handle=False)

        with_copies = QueueJudge(Terms(self._options, replace(self._habits, tickets_travel=True)))
        with judged_by(session.target, with_copies), contextlib.suppress(Unpicklable):
            self._learn(tickets_travel=all(map(travels, self._ticket_roles)))


def _boundary(holds: Callable[[float], bool], low_s: float, high_s: float) -> float:
    """Return the roundest number of seconds at which a condition stops holding, such as 60 for 59.4 to 60.9."""
    while high_s > PRECISION * low_s:
        middle_s = math.sqrt(low_s * high_s)
        if holds(middle_s):
            low_s = middle_s
        else:
            high_s = middle_s
    multiples = [round(math.floor(high_s * 1.005 / step_s) * step_s, 2) for step_s in ROUND_STEPS_S]
    return next((seconds for seconds in multiples if seconds >= low_s), multiples[-1])

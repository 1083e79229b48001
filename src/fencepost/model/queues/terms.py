"""The terms on which one queue is judged: each number as the check file states it, or else as it was measured."""

import math
from dataclasses import dataclass, field
from functools import cached_property

from fencepost.model.base import RESTART, WAIT, Call
from fencepost.model.conventions import Guarantee
from fencepost.model.queues.behavior import UNLIMITED, Behavior
from fencepost.model.queues.calls import POLL, SWEEP, Calls, put, rounded, seconds_in, wait, without_step
from fencepost.model.queues.guarantees import GUARANTEES
from fencepost.model.queues.jobs import JobState
from fencepost.model.queues.options import QueueGuarantees
from fencepost.model.queues.values import Values

SURE_SHARE = 0.95  # of a lease or a life; calls take time, too, and a clock may count whole seconds
SHORT_SHARE = 2 / 3  # a lease outlasts one short wait, but not two
OVERDUE_SHARE = 1.5  # a lease that is this much longer than stated is no matter of rounding, or of a short backoff
ASSUMED_LEASE_S = 30  # for a queue that never takes a job back
LOOKS = 8
TIMED_CLAIMS = 2  # after a later claim, the return of a job may take a long backoff


@dataclass(frozen=True)
class Terms:
    options: QueueGuarantees
    behavior: Behavior
    values: Values = field(default_factory=Values)
    stated: tuple[Guarantee, ...] = ()
    """The guarantees that the check file adds. A ``Monitor`` judges them."""

    @cached_property
    def guarantees(self) -> dict[str, Guarantee]:
        """All guarantees, by their names."""
        return {guarantee.name: guarantee for guarantee in (*GUARANTEES, *self.stated)}

    # Time

    @property
    def lease_s(self) -> float:
        """The length of a lease. It is infinite if only a restart ends one."""
        without_clock = math.inf if self.behavior.restart_ends_leases else ASSUMED_LEASE_S
        return self.options.lease_s or self.behavior.lease_s or without_clock

    @property
    def extension_s(self) -> float:
        return min(self.lease_s, self.behavior.extension_s or math.inf)

    @property
    def life_s(self) -> float:
        return self.behavior.life_s or self.options.expires_s or math.inf

    def short_wait(self, lease_s: float) -> Call:
        """Return a wait that a lease of this length outlasts once, but not twice."""
        return wait(rounded(SHORT_SHARE * (lease_s if lease_s < math.inf else ASSUMED_LEASE_S)))

    @cached_property
    def patience(self) -> Calls:
        """The calls after which any job should have been handed out."""
        return tuple(call for seconds in self.behavior.waits_s for call in (wait(seconds), *self.behavior.chores, POLL))

    @cached_property
    def until_overdue(self) -> Calls | None:
        """If the lease is stated, the calls after which the job of a dead worker must be back."""
        if self.options.lease_s is None:
            return None
        return self._recipe_after(math.ceil(OVERDUE_SHARE * self.options.lease_s + self.behavior.grace_s) + 1)

    @cached_property
    def until_back(self) -> Calls | None:
        """The calls after which the job of a dead worker must be back, although another ticket is being extended.

        They wait twice as long as it took otherwise, and look several times, as a sweep may leave some work undone.
        """
        if not self.behavior.has_takeovers:
            return None
        pause, *look = self._recipe_after(math.ceil(2 * max([1, *self.behavior.crash_delays_s[:TIMED_CLAIMS]]))) or ()
        return None if seconds_in(look) else (pause, *look * LOOKS)  # during a further wait, any lease would end

    def _recipe_after(self, seconds: float) -> Calls | None:
        if self.behavior.after_crash is None:
            return None
        _, *rest = self.behavior.after_crash or (SWEEP,)
        return (wait(seconds), *rest, POLL)

    def advanced(self, job: JobState, call: Call) -> JobState:
        """Return the job after a call, apart from what the call does to this job in particular."""
        job = job._replace(
            until_owed=without_step(job.until_owed, call),
            until_due=self._due_after(job, call),
            is_new=job.is_new and call.function in (put(job.name).function, POLL.function),
        )
        if job.hints.until_claimable:
            job = job.claimable_after(without_step(job.hints.until_claimable, call))
        if call.function == WAIT:
            return job.aged(*call.arguments)
        if call == RESTART and self.behavior.restart_ends_leases:
            return job.released()._replace(tickets=(), spent=())
        if call == RESTART and not self.behavior.tickets_travel:
            return job._replace(tickets=(), spent=())
        return job

    def _due_after(self, job: JobState, call: Call) -> Calls | None:
        """Only the measured order of calls makes a job due. An early sweep, for example, may delay the next one."""
        has_heartbeat_stopped = job.kept_by and seconds_in([call]) >= self.extension_s
        if not job.until_due or has_heartbeat_stopped:
            return None
        rest = without_step(job.until_due, call)
        if rest != job.until_due:
            return rest
        step, *later = job.until_due
        if job.kept_by and call.function == step.function == WAIT:
            return (wait(step.arguments[0] - call.arguments[0]), *later)
        return None if call.ticket or call in self.behavior.chores else job.until_due

    # Attempts

    @property
    def has_nack(self) -> bool:
        return "nack" in self.behavior.roles

    @property
    def crash_limit(self) -> int:
        """How often a job is handed out if each worker dies. One attempt is no limit but a lost job, unless stated."""
        stated = self.options.attempts
        if stated and not self.has_nack:  # otherwise, crashes may have a limit of their own
            return stated
        return self.behavior.crash_attempts if self.behavior.crash_attempts > 1 else stated or UNLIMITED

    @property
    def failure_limit(self) -> int:
        """The same if each worker gives the job back."""
        measured = self.behavior.failure_attempts
        return self.options.attempts or (measured if measured > 1 else UNLIMITED)

    @property
    def counts_crashes_apart(self) -> bool:
        """Whether crashes have a limit of their own, so that the stated one is only about failures."""
        return self.has_nack and self.behavior.crash_attempts != self.options.attempts

    @property
    def limits_failures(self) -> bool:
        return 1 < self.behavior.failure_attempts < UNLIMITED

    def attempts_of(self, job: JobState) -> float:
        """Return the lowest limit that can apply to a job, after what has happened to it."""
        limits = [job.attempts.further_limit]
        if job.attempts.claims > job.attempts.failures:
            limits.append(self.crash_limit)
        if job.attempts.failures or job.attempts.used > job.attempts.claims:
            limits.append(self.failure_limit)
        return min(limits)

    def has_attempts_left(self, job: JobState) -> bool:
        return job.attempts.used < min(self.attempts_of(job), self.behavior.covered_attempts)

    def is_owed(self, job: JobState) -> bool:
        """Return whether the queue must hand the job out again, if no worker finishes it."""
        return not job.is_done and job.life_s > 0 and self.has_attempts_left(job)

"""How a particular queue behaves where the guarantees leave it a choice: its lease, its backoff and its attempts."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, NamedTuple

from fencepost.model.base import RESTART, WAIT, Call
from fencepost.model.queues.calls import DAY_S, Calls

UNLIMITED = 12
"""A job that is handed out this often is taken to have no limit on its attempts."""
MIN_LEASE_S = 0.5
"""A shorter lease counts as this long, so that the measurement does not excuse the bug."""


class Effect(Enum):
    """What a call does to the job of a good ticket. The values are the words of a report."""

    FINISHES = "ends a job"
    RELEASES = "gives a job back"
    RENEWS = "renews a lease"
    KEEPS = "keeps a job"


@dataclass(frozen=True)
class FurtherRole:
    """A function with a ticket whose name says nothing about its effect, such as ``reject``."""

    name: str
    effect: Effect = Effect.KEEPS
    has_answer: bool = True
    """Whether a false value is a refusal. It is not if even a holder gets one, as from "will it be retried?"."""
    attempts: int = UNLIMITED
    """If it releases a job: how often that is handed out if each of its workers calls the function."""
    recipe: Calls | None = None
    """If it releases a job: the calls after which that can be claimed."""
    backoff_s: float = 0


class Reader(NamedTuple):
    """A function that is no role, but that a stated guarantee judges. It is called at the end of each drain."""

    name: str
    takes_job: bool

    def calls(self, jobs: Iterable[str]) -> Calls:
        return tuple(Call(self.name, (job,)) for job in jobs) if self.takes_job else (Call(self.name),)


class IdleRole(NamedTuple):
    """A role that does not work even in the state that is easiest for it."""

    name: str
    symptom: str
    """Such as "changes nothing"."""


@dataclass(frozen=True, kw_only=True)
class Behavior:
    """What ``fencepost.gate.queues.measurement`` has found out about a queue. The defaults stand in until then."""

    roles: tuple[str, ...]
    """Those of ``ROLES`` that the check file defines."""
    further_roles: tuple[FurtherRole, ...] = ()
    readers: tuple[Reader, ...] = ()
    idle_roles: tuple[IdleRole, ...] = ()
    features: tuple[Any, ...] = ()
    """The instances of ``Feature``, each with its own measurements. ``features_of`` returns them with their type."""
    empty_error: str = ""
    """The name of the exception with which a claim says that there is no job, if it does not return None."""
    claim_s: float = 0
    """How much time passes within a claim that finds a job at once."""
    has_waiting_calls: bool = field(default=False, compare=False)
    """Whether time has passed within any call, as in a claim that polls an empty queue."""
    affirming: tuple[str, ...] = ()
    """The roles that return a true value for a good ticket."""
    refusing: tuple[str, ...] = ()
    """The roles that can say no to a ticket, with a false value or with an exception."""

    lease_s: float | None = None
    """How long the holder is accepted, and nobody else gets the job. None if time alone brings no job back."""
    grace_s: float = 0
    """How much longer it takes until the job is back."""
    extension_s: float | None = None
    """How long a lease lasts after an extend, if that is less than after a claim."""
    backoff_s: float = 0
    """How long a job waits after its first nack."""
    life_s: float | None = None
    """How long after its put a job expires, if it does."""
    long_s: float = 60
    """Longer than a lease, a delay, the lock of a sweeper, and the backoffs of the first ``covered_attempts``."""
    covered_attempts: int = UNLIMITED

    crash_attempts: int = UNLIMITED
    """How often a job is handed out if each of its workers dies."""
    failure_attempts: int = UNLIMITED
    """How often a job is handed out if each of its workers calls nack."""
    crash_delays_s: tuple[float, ...] = ()
    """About how long the job has taken to come back after each crash."""

    chores: Calls = ()
    """The calls that look for expired leases: a sweep, a restart, both, or neither."""
    after_put: Calls = ()
    """The *recipe* for a new job: the calls after which it can be claimed."""
    after_plain_put: Calls | None = None
    """The recipe for ``PLAIN_JOB``. None unless this behavior also holds for such a job."""
    after_crash: Calls | None = None
    """The recipe for a job whose worker has died. None if no calls bring it back."""
    after_nack: Calls | None = None
    """The recipe for a job that was given back."""

    restart_ends_leases: bool = False
    """Whether a job can be claimed again as soon as its worker's process has ended and another has started."""
    has_one_process: bool = False
    """Whether ``open`` takes jobs away from workers that are still running."""
    tickets_travel: bool = False
    """Whether a ticket is plain data, of which a copy works on a new handle."""
    reuse_obstacle: str = "they were not measured"
    """Why a handle cannot serve one trial after another, as when it remembers jobs. Empty if it can."""

    @property
    def has_takeovers(self) -> bool:
        """Whether a job can be taken from a worker that is still alive, which then has a stale ticket."""
        return self.after_crash is not None and self.lease_s is not None

    @property
    def waits_s(self) -> list[float]:
        """The waits after which, with the chores in between, even a job that a fault has hit should be back.

        The last one is very long, because a queue may take its time with a job that it finds half claimed.
        """
        recipes = (self.after_put, self.after_crash, self.after_nack, *(role.recipe for role in self.further_roles))
        rounds = max(1, *(sum(call.function == WAIT for call in recipe or ()) for recipe in recipes))
        last_s = DAY_S if self.life_s is None else min(DAY_S, round(self.life_s / 4))
        return [*[self.long_s] * rounds, max(last_s, self.long_s)]

    @property
    def idle_names(self) -> set[str]:
        return {role.name for role in self.idle_roles}

    def further_role(self, name: str) -> FurtherRole | None:
        return next((role for role in self.further_roles if role.name == name), None)

    def after_release(self, role: str) -> Calls | None:
        """Return the recipe for a job that this role has given back."""
        further = self.further_role(role)
        return further.recipe if further else self.after_nack

    @property
    def sweeps(self) -> Calls:
        """The chores that leave the workers alive."""
        return tuple(call for call in self.chores if call != RESTART)

    @property
    def needs_restart(self) -> bool:
        """Whether the job of a dead worker comes back only after a restart."""
        return RESTART in self.chores

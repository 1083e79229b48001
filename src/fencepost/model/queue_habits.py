"""How a particular queue behaves where the guarantees leave it a choice: its lease, its backoff and its attempts."""

from dataclasses import dataclass

from fencepost.model.base import RESTART, WAIT, Call, Ticket
from fencepost.model.queue_guarantees import REQUIRED_ROLES, Role

UNLIMITED = 12
"""A job that is handed out this often is taken to have no limit on its attempts."""
DAY_S = 86_400

SWEEP = Call(Role.SWEEP.value)
POLL = Call(Role.CLAIM.value, ticket=Ticket(300))
"""A claim that is expected to find nothing. In some queues, it does the work of a sweep."""

Calls = tuple[Call, ...]


def wait(seconds: float) -> Call:
    return Call(WAIT, (seconds,))


@dataclass(frozen=True, kw_only=True)
class Habits:
    """What ``fencepost.gate.queues.measurement`` has found out about a queue. The defaults stand in until then."""

    roles: tuple[str, ...] = tuple(role.value for role in REQUIRED_ROLES)
    empty_error: str = ""
    """The name of the exception with which a claim says that there is no job, if it does not return None."""

    lease_s: float | None = None
    """None if no job comes back just because time passes."""
    extension_s: float | None = None
    """How long a lease lasts after an extend, if that is less than after a claim."""
    backoff_s: float = 0
    """How long a job waits after its first nack."""
    life_s: float | None = None
    """How long after its put a job expires, if it does."""
    long_s: float = 60
    """Longer than a lease, and than the backoff of each of the first ``covered_attempts``."""
    covered_attempts: int = UNLIMITED

    crash_attempts: int = UNLIMITED
    """How often a job is handed out if each of its workers dies."""
    failure_attempts: int = UNLIMITED
    """How often a job is handed out if each of its workers calls nack."""
    crash_wait_s: float = 60
    """The longest time that a job has taken to come back after a crash."""

    chores: Calls = ()
    """The calls that look for expired leases: a sweep, a restart, both, or neither."""
    after_put: Calls = ()
    """The calls after which a new job can be claimed."""
    after_crash: Calls | None = None
    """The calls after which a job whose worker has died can be claimed again. None if no calls have that effect."""
    after_nack: Calls | None = None
    """The same for a job that was given back."""

    restart_ends_leases: bool = False
    """Whether a job can be claimed again as soon as its worker's process has ended and another has started."""
    has_one_process: bool = False
    """Whether ``open`` takes jobs away from workers that are still running."""
    tickets_travel: bool = True
    """Whether a copy of a ticket works on a new handle."""

    @property
    def has_takeovers(self) -> bool:
        """Whether a job can be taken from a worker that is still alive, which then has a stale ticket."""
        return self.after_crash is not None and self.lease_s is not None

    @property
    def waits_s(self) -> list[float]:
        """The waits after which, with the chores in between, even a job that a fault has hit must be back.

        The last one is very long, because a queue may take its time with a job that it finds half claimed.
        """
        recipes = (self.after_put, self.after_crash or (), self.after_nack or ())
        rounds = max(1, *(sum(call.function == WAIT for call in recipe) for recipe in recipes))
        last_s = DAY_S if self.life_s is None else min(DAY_S, round(self.life_s / 4))
        return [*[self.long_s] * rounds, max(last_s, self.long_s)]

    @property
    def sweeps_in_open(self) -> bool:
        return RESTART in self.chores

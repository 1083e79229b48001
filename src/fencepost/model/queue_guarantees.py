"""What every lease queue owes to its callers, and the options with which a check file asks for it.

The guarantees speak only of what callers are told, so they fit a queue with any tables, keys or files. They are those
that the harness states for the shipped queue (``model/guarantees.py`` in the repository), as far as a caller can see
them. ``queue_judge`` decides whether some calls break one.
"""

import math
from collections.abc import Collection
from dataclasses import dataclass
from enum import StrEnum

from fencepost.base.errors import ConfigError
from fencepost.base.text import listed


class Role(StrEnum):
    """What a call does for a queue. The check file has a function of this name."""

    PUT = "put"
    CLAIM = "claim"
    ACK = "ack"
    NACK = "nack"
    EXTEND = "extend"
    SWEEP = "sweep"


REQUIRED_ROLES = (Role.PUT, Role.CLAIM, Role.ACK)
TICKET_ROLES = (Role.ACK, Role.NACK, Role.EXTEND)
"""The roles that take the ticket of a claim, and may refuse it."""


@dataclass(frozen=True, kw_only=True)
class Guarantee:
    """One thing that a queue owes, with the words in which a finding explains it."""

    name: str
    """The name in reports and options, which must never change."""
    sentence: str
    breach: str
    """What happens if the guarantee is broken."""
    remedy: str
    suspects: tuple[Role, ...]
    """The roles in whose code the bug usually is, the likeliest first."""
    is_advice: bool = False
    """Whether a breach is only a warning."""
    can_be_waived: bool = True


ONLY_WHAT_WAS_PUT = Guarantee(
    name="only-what-was-put",
    sentence="only a job that was put is handed out",
    breach="claim() returns a job that nobody has put",
    remedy="store a job completely before it can be claimed, and remove it from the queue before deleting its data",
    suspects=(Role.CLAIM,),
    can_be_waived=False,
)
NO_EXCEPTIONS = Guarantee(
    name="no-exceptions",
    sentence="put, claim and sweep do not raise",
    breach="a call raises an exception that is no refusal",
    remedy="end each transaction before returning, and expect that another client has changed or removed the job",
    suspects=(),
    can_be_waived=False,
)
ONE_HOLDER = Guarantee(
    name="one-holder",
    sentence="a live lease changes only through its ticket",
    breach="a job is handed to a second worker while the lease of the first one lasts",
    remedy="take or release a job in one atomic step that also checks its status and the end of its lease",
    suspects=(Role.NACK, Role.EXTEND, Role.SWEEP, Role.CLAIM),
)
HOLDER_ACCEPTED = Guarantee(
    name="holder-accepted",
    sentence="the holder of a live lease is not refused",
    breach="the ticket of a worker is refused while its lease lasts",
    remedy="end a lease only when it has expired; if the call has worked, return True or None from its function",
    suspects=(),
)
ACK_IS_FINAL = Guarantee(
    name="ack-is-final",
    sentence="a job that is done is not handed out again",
    breach="a job is handed out again after ack() has accepted its ticket",
    remedy="let each write that puts a job back require that the job is still running",
    suspects=(Role.NACK, Role.EXTEND, Role.SWEEP, Role.ACK),
)
NO_JOB_LOST = Guarantee(
    name="no-job-lost",
    sentence="a job stays in the queue until it has ended",
    breach="a job that is not done, and has attempts left, is never handed out again",
    remedy=(
        "put a job back when its worker fails or dies; if a call of yours does that, name it in sweep();"
        " if a job is meant to have one attempt, state attempts=1"
    ),
    suspects=(Role.NACK, Role.ACK, Role.SWEEP, Role.CLAIM),
)
EXTEND_HOLDS = Guarantee(
    name="extend-holds",
    sentence="an accepted extend renews the lease",
    breach="a worker loses its job although extend() has just accepted its ticket",
    remedy="let a lease expire by the time that extend() writes, and refuse to extend one that has been taken away",
    suspects=(Role.SWEEP, Role.EXTEND),
)
STALE_NACK = Guarantee(
    name="stale-nack",
    sentence="only the newest ticket of a job releases it",
    breach="a worker whose lease has expired releases the job that its successor holds",
    remedy="fence it: give each claim a new token, such as the attempt number, and release only if the token matches",
    suspects=(Role.NACK,),
)
STALE_EXTEND = Guarantee(
    name="stale-extend",
    sentence="only the newest ticket of a job extends its lease",
    breach="a worker is told that it still holds a job that another worker has taken over",
    remedy="fence it: give each claim a new token, such as the attempt number, and extend only if the token matches",
    suspects=(Role.EXTEND,),
)
STALE_ACK = Guarantee(
    name="stale-ack",
    sentence="only the newest ticket of a job marks it as done",
    breach="a worker whose lease has expired finishes the job that its successor holds",
    remedy="fence it: give each claim a new token, such as the attempt number, and finish only if the token matches",
    suspects=(Role.ACK,),
)
CRASH_USES_ATTEMPT = Guarantee(
    name="crash-uses-attempt",
    sentence="each lease uses one attempt, if attempts are limited",
    breach="a job that fails is given up, but one that kills its worker is handed out again and again",
    remedy="count the attempt in claim(), and apply the limit to an expired lease, too",
    suspects=(Role.SWEEP, Role.CLAIM),
    is_advice=True,
)
AS_STATED = Guarantee(
    name="as-stated",
    sentence="a job has no longer a lease, and no more attempts, than stated",
    breach="a job has a longer lease, or more attempts, than the check file states",
    remedy="check the units, and whether the limit counts attempts or retries; or else correct the options of MODEL",
    suspects=(Role.NACK, Role.SWEEP, Role.CLAIM),
)

GUARANTEES = (
    ONLY_WHAT_WAS_PUT,
    NO_EXCEPTIONS,
    ONE_HOLDER,
    HOLDER_ACCEPTED,
    NO_JOB_LOST,
    ACK_IS_FINAL,
    CRASH_USES_ATTEMPT,
    AS_STATED,
    EXTEND_HOLDS,
    STALE_EXTEND,
    STALE_NACK,
    STALE_ACK,
)
"""From the general to the specific: a stale nack leads to a second holder, but not the other way around."""
BY_NAME = {guarantee.name: guarantee for guarantee in GUARANTEES}

FENCE = "fence"
"""The word that waives all guarantees in ``FENCED``."""
FENCED = (STALE_NACK, STALE_EXTEND)
WITHOUT_A_FENCE = (
    "a queue without a fence still promises that no job is lost and that an ack is final,"
    " but a job has one holder only as long as no worker outlives its lease"
)
MAX_STATED_ATTEMPTS = 100  # each attempt is really made


@dataclass(frozen=True, kw_only=True)
class QueueGuarantees:
    """Checks a lease queue for what it owes to its callers. Use it as ``MODEL = QueueGuarantees()``.

    The check file says which call plays which role, in functions that may be ``async``:

    - ``open(path)`` returns a handle ``queue``. Each handle stands for one worker process.
    - ``put(queue, job)`` adds a job, which is a short string.
    - ``claim(queue)`` returns None, or a pair of that string and a *ticket*, which may be any object. It may wait for
      a job, but not forever.
    - ``ack(queue, ticket)`` marks the job as done.
    - ``nack(queue, ticket)``, which is optional, gives the job back for another attempt.
    - ``extend(queue, ticket)``, which is optional, renews the lease.
    - ``sweep(queue)``, which is optional, does all periodic work, such as putting back expired jobs.

    A function that takes a ticket returns a true value if the queue has accepted it, and None if the queue does not
    say. Any other value, and any exception, is a refusal.
    """

    lease_s: float | None = None
    """How many seconds a lease lasts. By default, it is measured; if it is stated, it is checked."""
    attempts: int | None = None
    """How often a job is handed out at most. By default, it is measured; if it is stated, it is checked."""
    waive: str | Collection[str] = ()
    """The guarantees that the queue does not make. ``"fence"`` stands for ``stale-nack`` and ``stale-extend``."""
    require: str | Collection[str] = ()
    """``"stale-ack"`` turns on the one guarantee that is off by default."""

    def __post_init__(self) -> None:
        if self.lease_s is not None and not (type(self.lease_s) in (int, float) and 0 < self.lease_s < math.inf):
            raise ConfigError(f"lease_s must be a positive number of seconds, not {self.lease_s!r}")
        if self.attempts is not None and not (type(self.attempts) is int and 1 <= self.attempts <= MAX_STATED_ATTEMPTS):
            raise ConfigError(f"attempts must be a number from 1 to {MAX_STATED_ATTEMPTS}, not {self.attempts!r}")
        waivable = [guarantee.name for guarantee in GUARANTEES if guarantee.can_be_waived]
        waived = _named("waive", self.waive, [FENCE, *waivable])
        required = _named("require", self.require, [FENCE, *BY_NAME])
        if both := waived & required:
            raise ConfigError(f"{min(guarantee.name for guarantee in both)} cannot be both waived and required")

    @property
    def waived(self) -> frozenset[Guarantee]:
        """The guarantees that are not checked."""
        waived = _named("waive", self.waive, [FENCE, *BY_NAME])
        required = _named("require", self.require, [FENCE, *BY_NAME])
        return (waived | {STALE_ACK}) - required


def _named(option: str, names: str | Collection[str], choices: list[str]) -> frozenset[Guarantee]:
    """Return the guarantees that the value of an option names."""
    guarantees: set[Guarantee] = set()
    for name in names if isinstance(names, list | tuple | set | frozenset) else [names]:
        if name not in choices:
            raise ConfigError(f"cannot {option} {name!r}; the choices are {listed(list(map(repr, choices)))}")
        guarantees.update(FENCED if name == FENCE else [BY_NAME[name]])
    return frozenset(guarantees)

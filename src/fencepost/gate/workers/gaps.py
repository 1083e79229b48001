"""What the checks of a whole worker leave out although the user has asked for it. A gap rules out ``valid``.

Each gap names its cause, and what closes or declares it. What the user cannot change, and a feature that the worker
does not have, is no gap: such a limit is in ``messages``, and is posted as advice or raised as ``Unsupported``.
"""

from dataclasses import dataclass
from pathlib import Path

from fencepost.base.errors import Unsupported
from fencepost.base.notices import Topic, post
from fencepost.gate.workers.config import WorkerConfig
from fencepost.gate.workers.events import WorkerEvent

ATTEMPTS = 3  # of a run whose gap may be due to chance

_ACCEPT_SLOW = 'to accept that a slow job runs again, put "slow": "at least once" in PROMISE'
_SET_CLOCK = "run without --database, and with libfaketime installed"


@dataclass(frozen=True)
class Gap:
    """Something that was not checked. It can be pickled."""

    cause: str
    remedy: str
    may_be_chance: bool = False
    """Whether another run may succeed, as on a machine that is less busy by then."""

    def post(self, check_file: Path) -> None:
        post(Topic.GAP, f"{check_file.name}: {self.cause}; {self.remedy}")


class Unchecked(Unsupported):
    """Skips a check, and leaves a gap."""

    def __init__(self, gap: Gap) -> None:
        super().__init__(gap.cause)
        self.gap = gap


NO_STATEMENTS = Gap(
    "no statements were intercepted, so no fault came between the worker's writes",
    'use sqlite3, a supported driver or files that are renamed, or leave this out with -k "not storage"',
)
CLOCK_CANNOT_BE_SET = Gap(
    "a check depends on when a lease expires, and this server's clock cannot be advanced",
    _SET_CLOCK,
)
DELAY_CANNOT_BE_SKIPPED = Gap(
    "put() offers a long delay, and this server's clock cannot be advanced",
    f"offer a delay of a few seconds, or {_SET_CLOCK}",
)
JOB_NOT_STARTED = Gap(
    f"the worker did not get to a job in {ATTEMPTS} runs, although it did in its first one, so no fault was injected",
    "shorten any random delay at its start, or lower -n",
    may_be_chance=True,
)
CANNOT_RESTART = Gap(
    "the worker exits after a job raises, and a new one cannot import the check file, so no retry was checked",
    "create the tables in make()",
)
CANNOT_IMPORT_AGAIN = Gap(
    "the check file can be imported only on an empty storage, so no job arrived while a worker ran",
    "create the tables in make()",
)
CANNOT_ENQUEUE_LATER = Gap(
    "put() fails in a second process, or while a worker runs, so no job arrived later",
    'let put() open its own connection, or leave this out with -k "not enqueued"',
    may_be_chance=True,
)
ONLY_LISTENS = Gap(
    "the worker runs only the jobs that arrive while it is idle, so no fault was injected",
    "let it look for jobs when it starts, or run only the checks of -k enqueued",
)
NO_SAMPLE_OF_TAKEOVER = Gap(
    "Fencepost could not learn how a success is stored after a takeover, so a stale worker may prevent one",
    "that needs a job that raises: run -k raised to see what is in the way",
)
LOST_IN_FIRST_RUN = Gap(
    "the jobs that were enqueued before the worker started did not complete in one run, but did when it was repeated",
    "look for a race at the worker's start",
)


def value_not_checked(label: str, error: str) -> Gap:
    """Return the gap of offered values with which the run without a fault has failed with this error."""
    return Gap(f"with {label}, {error}", "until that is corrected, no fault can be injected with this value")


def lost_once_after_failure(job: str) -> Gap:
    return Gap(
        f"job {job!r} raised once and then did not complete within two leases, but did when the run was repeated",
        'look for a race in the retry, or to accept a loss, put "raised": "at most once" in PROMISE',
    )


def duplicated_once(cause: str) -> Gap:
    """Return the gap of a slow job that has run twice against ``PROMISE``, but not when the run was repeated."""
    return Gap(cause, f"lower -n; {_ACCEPT_SLOW}")


def technique_without_checks(technique: str) -> Gap:
    reasons: dict[str, str] = {
        WorkerEvent.LIMITED: "no job runs under a time limit with a handler for SIGALRM or SIGUSR1",
        WorkerEvent.UNANSWERED: "the worker was not seen to write to a server",
    }
    reason = reasons.get(technique, "the worker has no failpoint for it")
    return Gap(f"PROMISE names {technique!r}, but {reason}", f"remove {technique!r} from PROMISE")


def no_takeover(config: WorkerConfig, *, can_set_clock: bool) -> Gap | None:
    """Return the gap if no worker takes over the job of a paused one, or None if the file expects no takeover."""
    cause = "no other worker took over the job of a paused one within three leases, so no stale worker was checked"
    if not can_set_clock:
        return Gap(cause, _SET_CLOCK)
    if not config.states_lease or config.guarantees[WorkerEvent.HELD_UP].forbids_duplicates:
        return None
    declaration = 'if a paused worker keeps its job, put "held_up": "exactly once" in PROMISE'
    return Gap(cause, f"set LEASE_S to the real lease, or {declaration}")


def slow_job_not_checked(config: WorkerConfig, cause: str, remedy: str) -> Unsupported:
    """Return what ends ``slow`` without a verdict. Unless the file forbids a duplicate, only a warning is at stake."""
    if config.guarantees[WorkerEvent.SLOW].forbids_duplicates:
        return Unchecked(Gap(cause, f"{remedy}; {_ACCEPT_SLOW}"))
    return Unsupported(f"{cause}; {remedy}")

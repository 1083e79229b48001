"""What every lease queue owes to its callers.

The guarantees speak only of what callers are told, so they fit a queue with any tables, keys or files. They are those
that the harness states for the shipped queue (``model/guarantees.py`` in the repository), as far as a caller can see
them.
"""

from fencepost.model.conventions import Guarantee

FENCE = "fence"
"""The word that waives all guarantees in ``FENCED``."""
NOT_REACHED = "no trial has come that far"

_WITHOUT_A_FENCE = (
    "a queue without a fence still promises that no job is lost and that an ack is final,"
    " but a job has one holder only as long as no worker outlives its lease;"
    f' if that is enough, write QueueGuarantees(waive="{FENCE}")'
)


def _by_design(name: str) -> str:
    return f'if the queue does this by design, write QueueGuarantees(waive="{name}")'


ONLY_WHAT_WAS_PUT = Guarantee(
    name="only-what-was-put",
    sentence="only a job that was put is handed out",
    breach="claim() returns a job that nobody has put",
    remedy="store a job completely before it can be claimed, and remove it from the queue before deleting its data",
    untried=NOT_REACHED,
)
NO_EXCEPTIONS = Guarantee(
    name="no-exceptions",
    sentence="put, claim and sweep do not raise",
    breach="a call raises an exception that is no refusal",
    remedy="end each transaction before returning, and expect that another client has changed or removed the job",
    untried=NOT_REACHED,
)
ONE_HOLDER = Guarantee(
    name="one-holder",
    sentence="no second worker gets a job while its lease lasts",
    breach="a job is handed to a second worker while the lease of the first one lasts",
    remedy="take or release a job in one atomic step that also checks its status and the end of its lease",
    untried="no claim has returned while a lease lasted",
    waiver=_by_design("one-holder"),
)
HOLDER_ACCEPTED = Guarantee(
    name="holder-accepted",
    sentence="the holder of a live lease is not refused",
    breach="the ticket of a worker is refused while its lease lasts",
    remedy="end a lease only when it has expired; if the call has worked, return True or None from its function",
    untried="no function says whether it has accepted a ticket",
    waiver=_by_design("holder-accepted"),
)
NO_JOB_LOST = Guarantee(
    name="no-job-lost",
    sentence="a job stays in the queue until it has ended",
    breach="a job that is not done, and has attempts left, is never handed out again",
    remedy=(
        "put a job back when its worker fails or dies; if a call of yours does that, name it in sweep();"
        " if a job is meant to have one attempt, state attempts=1"
    ),
    untried="a job expires too soon after its lease; use a shorter lease or a longer life",
    waiver=_by_design("no-job-lost"),
)
ACK_IS_FINAL = Guarantee(
    name="ack-is-final",
    sentence="a job that is done is not handed out again",
    breach="a job that a worker has ended is handed out again",
    remedy="let each write that puts a job back require that the job is still running",
    untried="ack() has accepted no ticket",
    waiver=_by_design("ack-is-final"),
)
CRASH_USES_ATTEMPT = Guarantee(
    name="crash-uses-attempt",
    sentence="each lease uses one attempt, if attempts are limited",
    breach="a job that fails is given up, but one that kills its worker is handed out again and again",
    remedy="count the attempt in claim(), and apply the limit to an expired lease, too",
    untried=NOT_REACHED,
    waiver=_by_design("crash-uses-attempt"),
)
AS_STATED = Guarantee(
    name="as-stated",
    sentence="the lease and the attempts are as the check file states",
    breach="a job has a longer lease, or more attempts, than the check file states",
    remedy="check the units, and whether the limit counts attempts or retries; or else correct the options of MODEL",
    untried=NOT_REACHED,
    waiver=_by_design("as-stated"),
)
LEASE_ENDS = Guarantee(
    name="lease-ends",
    sentence="the lease of a dead worker ends, although others extend theirs",
    breach="the job of a dead worker does not come back while another worker extends its own lease",
    remedy="extend only the lease of the ticket; if a heartbeat is for a worker, give each handle a name of its own",
    untried="no lease has ended while another was being extended",
    waiver=_by_design("lease-ends"),
)
CANCEL_IS_FINAL = Guarantee(
    name="cancel-is-final",
    sentence="a job that is cancelled is not handed out",
    breach="a job is handed out although cancel() has returned a true value",
    remedy="let each write that starts a job, or puts it back, require that it is not cancelled; or refuse the cancel",
    untried="cancel() has never returned a true value",
    waiver=_by_design("cancel-is-final"),
)
NOT_EARLY = Guarantee(
    name="not-early",
    sentence="a job is not handed out before its delay has passed",
    breach="a job is handed out before its delay has passed",
    remedy="check the unit of the delay, and let each write that makes a job ready require that its time has come",
    untried="no claim has returned while a delay lasted",
    waiver=_by_design("not-early"),
)
EQUAL_JOBS = Guarantee(
    name="equal-jobs",
    sentence="an equal job is dropped, or else is a job of its own",
    breach="a job that is put twice is lost, loses its lease, or is handed out twice although equal jobs are dropped",
    remedy="match a job by an id of its own; or check for an equal job and add the new one in a single atomic step",
    untried=NOT_REACHED,
    waiver='if a string must never be put twice, as when it is the id, write QueueGuarantees(waive="equal-jobs")',
    is_often_waived=True,
)
ONE_AT_A_TIME = Guarantee(
    name="one-at-a-time",
    sentence="a job that a held one keeps back does not start beside it",
    breach="two jobs run at once, although the one otherwise keeps the other back",
    remedy="check that no job of the group is running in the same atomic step that starts one",
    untried=NOT_REACHED,
    waiver=_by_design("one-at-a-time"),
    is_often_waived=True,
)
IN_ORDER = Guarantee(
    name="in-order",
    sentence="jobs that run one at a time start in the order of their puts",
    breach="a job starts before an earlier one, although the two otherwise run one at a time and in order",
    remedy="let a claim take only the oldest job of a group, and find nothing if another claim has locked that one",
    untried=NOT_REACHED,
    waiver=_by_design("in-order"),
    is_often_waived=True,
)
STALE_EXTEND = Guarantee(
    name="stale-extend",
    sentence="only the newest ticket of a job extends its lease",
    breach="a worker still extends the lease of a job that another worker has taken over",
    remedy="fence it: give each claim a new token, such as the attempt number, and extend only if the token matches",
    untried="extend() does not say whether it has accepted a ticket",
    waiver=_WITHOUT_A_FENCE,
    is_often_waived=True,
)
EXTEND_HOLDS = Guarantee(
    name="extend-holds",
    sentence="an accepted extend renews the lease",
    breach="a worker loses its job although extend() has just accepted its ticket",
    remedy="let a lease expire by the time that extend() writes, and refuse to extend one that has been taken away",
    untried=NOT_REACHED,
    waiver=_by_design("extend-holds"),
)
STALE_NACK = Guarantee(
    name="stale-nack",
    sentence="only the newest ticket of a job releases it",
    breach="a worker whose lease has expired releases the job that its successor holds",
    remedy="fence it: give each claim a new token, such as the attempt number, and release only if the token matches",
    untried="the backoff would hide a release, and no function says whether it has accepted a ticket",
    waiver=_WITHOUT_A_FENCE,
    is_often_waived=True,
)
STALE_REJECT = Guarantee(
    name="stale-reject",
    sentence="only the newest ticket of a job gives it up",
    breach="a worker whose lease has expired ends the job that its successor holds",
    remedy="fence it: give each claim a new token, such as the attempt number, and end a job only if the token matches",
    untried=NOT_REACHED,
    waiver=_WITHOUT_A_FENCE,
    is_often_waived=True,
)
STALE_ACK = Guarantee(
    name="stale-ack",
    sentence="only the newest ticket of a job marks it as done",
    breach="a worker whose lease has expired finishes the job that its successor holds",
    remedy="fence it: give each claim a new token, such as the attempt number, and finish only if the token matches",
    untried=NOT_REACHED,
    waiver='if a late ack does no harm, remove require="stale-ack"',
)

GUARANTEES = (
    ONLY_WHAT_WAS_PUT,
    NO_EXCEPTIONS,
    ONE_HOLDER,
    HOLDER_ACCEPTED,
    NO_JOB_LOST,
    ACK_IS_FINAL,
    CANCEL_IS_FINAL,
    NOT_EARLY,
    CRASH_USES_ATTEMPT,
    AS_STATED,
    ONE_AT_A_TIME,
    IN_ORDER,
    EQUAL_JOBS,
    STALE_EXTEND,
    LEASE_ENDS,
    EXTEND_HOLDS,
    STALE_NACK,
    STALE_REJECT,
    STALE_ACK,
)
"""From the general to the specific: a stale nack leads to a second holder, but not the other way around."""
BY_NAME = {guarantee.name: guarantee for guarantee in GUARANTEES}

FENCED = (STALE_NACK, STALE_EXTEND, STALE_REJECT)
"""These stand for all that a late ticket does to the holders of a job."""

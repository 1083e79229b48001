"""Tells whether a guessed call has the effect of its role. Each function raises ``ConfigError`` if it has not.

The habits that the gate has measured say how to get a job, and when it comes back if its worker does nothing. It must
come back at another time after a nack, later after an extend, and never after an ack.
"""

from enum import Enum, auto

from fencepost.base.errors import ConfigError
from fencepost.gate.engine.session import Session
from fencepost.gate.violations.timeline import format_result
from fencepost.model.base import Call, Raised, Ticket
from fencepost.model.history import Operation
from fencepost.model.queues.calls import JOB_NAMES, Calls, claim, wait
from fencepost.model.queues.drain import has_claimed
from fencepost.model.queues.habits import Habits
from fencepost.model.queues.judge import QueueJudge
from fencepost.model.queues.options import QueueGuarantees
from fencepost.model.queues.roles import ACK, EXTEND, PUT, Role
from fencepost.model.queues.terms import Terms

JOB = JOB_NAMES[0]
HOLDER = Ticket(1)
SUCCESSOR = Ticket(2)
MARGIN = 0.2  # of a lease; a measurement is not exact, and a clock may count whole seconds


class Comeback(Enum):
    """When a job can be claimed again, compared with one whose worker has died."""

    EARLY = auto()
    AS_USUAL = auto()
    LATE = auto()
    NEVER = auto()


def verify_put(session: Session) -> None:
    session.go_to(None)
    if isinstance(result := session.invoker.call(PUT(JOB)).result, Raised):
        raise ConfigError(f"put() {format_result(result)}")


def verify_claim(habits: Habits, session: Session) -> None:
    """Verify that a claim takes its job. The gate would measure a mere look as a claim with a very short lease."""
    trial = _HeldJob(session, habits)
    if has_claimed(trial.call(claim(HOLDER))):
        raise ConfigError("claim() returns the only job again although it is taken")


def verify_effect(habits: Habits, role: Role, session: Session) -> None:
    """Verify a role that takes a ticket, by when its job comes back."""
    if role is not EXTEND:
        _verify_at(0, role, habits, session)
        return
    # An extend makes the most difference late in the lease. But what was measured may include a grace period, in which
    # the holder is refused.
    late_s = (1 - MARGIN) * (habits.lease_s or 0)
    try:
        _verify_at(late_s, role, habits, session)
    except ConfigError:
        _verify_at(late_s / 2, role, habits, session)


def _verify_at(age_s: float, role: Role, habits: Habits, session: Session) -> None:
    """Call the role when the lease has this age."""
    comeback = _comeback_after(age_s, role, habits, session)
    if comeback is Comeback.AS_USUAL:
        raise ConfigError(f"{role}() does not change when the job comes back")
    if (comeback is Comeback.NEVER) != (role is ACK):
        raise ConfigError(f"the job {'never comes' if comeback is Comeback.NEVER else 'comes'} back after {role}()")
    if role is EXTEND and comeback is Comeback.EARLY:
        raise ConfigError("extend() shortens the lease")


def _comeback_after(age_s: float, role: Role, habits: Habits, session: Session) -> Comeback:
    for comeback, calls in _ways_back(habits, age_s).items():
        trial = _HeldJob(session, habits)
        trial.call(wait(age_s))
        answer = trial.call(role(HOLDER)).result
        if answer not in (True, None):
            outcome = format_result(answer) if isinstance(answer, Raised) else "returns a false value"
            raise ConfigError(f"{role}() {outcome} for a job that was just claimed")
        if trial.is_claimed_within((*calls, claim(SUCCESSOR))):
            return comeback
    return Comeback.NEVER


def _ways_back(habits: Habits, age_s: float) -> dict[Comeback, Calls]:
    """Return the calls that look for a job at each time, the earliest first. It was claimed ``age_s`` ago."""
    assert habits.after_crash is not None
    usual = habits.after_crash
    early: Calls = (wait(habits.long_s), *habits.sweeps)  # without a timed lease, anything but a restart is early
    if habits.lease_s is not None:
        chores = usual[1:]  # the recipe begins with a wait
        early = (wait((1 - MARGIN) * habits.lease_s - age_s), *chores)
        usual = (wait((1 + MARGIN) * habits.lease_s + habits.grace_s - age_s), *chores)
    late = [call for seconds in habits.waits_s for call in (wait(seconds), *habits.chores, claim(SUCCESSOR))]
    return {Comeback.EARLY: early, Comeback.AS_USUAL: usual, Comeback.LATE: (*usual, *late)}


class _HeldJob:
    """A new storage with one job, which ``HOLDER`` has just claimed."""

    def __init__(self, session: Session, habits: Habits) -> None:
        self._session = session
        self._judge = QueueJudge(Terms(QueueGuarantees(), habits))
        session.go_to(None)
        if not self.is_claimed_within((PUT(JOB), *habits.after_put, claim(HOLDER))):
            raise ConfigError("claim() does not always find the job that was put")

    def call(self, call: Call) -> Operation:
        return self._session.invoker.call(call, self._judge.client_for(call))

    def is_claimed_within(self, calls: Calls) -> bool:
        """Make the calls until a claim among them gets the job."""
        return any(has_claimed(self.call(call)) for call in calls)

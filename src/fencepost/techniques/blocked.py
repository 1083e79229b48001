"""Holds a lock on another connection during a call: a read lock throughout, or a write lock from a failpoint on.

The call must either succeed or fail with a lock error. Once the lock is released, both clients must be able to go on.
"""

import contextlib
from collections.abc import Sequence
from functools import partial

from fencepost.engine.context import CheckContext
from fencepost.engine.exploration import operation_parts
from fencepost.engine.session import Session
from fencepost.engine.trial import Trial, dry_run
from fencepost.failpoints import Failpoint, at_failpoint, on_blocked, on_failpoint
from fencepost.model.explore import Scenario
from fencepost.reproducer.faults import ReadLockHeld, WriteLockHeld
from fencepost.stats import Stat
from fencepost.storage.base import LockUnavailable
from fencepost.target.target import Target
from fencepost.techniques.base import ScenarioTechnique
from fencepost.timeline import Fault, FaultEvent, Remark

MAX_SCENARIOS = 25
MAX_RETRIES = 50  # a call may retry for ever, so the other connection releases its lock after so many attempts

READ_LOCKS = Stat("calls beside a reader")
WRITE_LOCKS = Stat("beside a writer")


class Blocked(ScenarioTechnique):
    name = "blocked"
    summary = (
        "Another connection holds a lock during a call: it reads all the time, or begins to write in the middle of"
        " the call."
    )
    adds_waits = True

    def parts(self, target: Target) -> Sequence[str]:
        return operation_parts(target)

    def run(self, context: CheckContext) -> None:
        with context.session:
            for scenario in context.scenarios(MAX_SCENARIOS):
                self.run_scenario(context, scenario)

    def run_scenario(self, context: CheckContext, scenario: Scenario) -> None:
        session = context.session
        lockable = session.reuse.survey(scenario, partial(_lockable_failpoints, session, scenario))
        write_points = [number for number, is_lockable in enumerate(lockable) if is_lockable]
        # The clients that make one more call afterwards. Those calls could hide the damage, so unless the state can be
        # read before them, another trial goes without.
        recoveries = [(1, 0)] if context.target.direct_state else [(), (1, 0)]
        for write_from in (None, *write_points):  # None stands for the read lock
            for clients in recoveries:
                is_repetition = session.reuse.is_repetition(scenario, write_from, clients, lockable)
                trial = partial(_call_under_lock, session, scenario, write_from, clients)
                session.reuse.run(trial, may_reuse=is_repetition)
            context.count_fault(scenario.call, READ_LOCKS if write_from is None else WRITE_LOCKS)


def _lockable_failpoints(session: Session, scenario: Scenario) -> tuple[bool, ...]:
    """Return for each failpoint of the call whether another connection can take a write lock there."""
    lockable = []

    def try_to_lock(_failpoint: Failpoint) -> None:
        try:
            with session.storage.locked(session.directory, writes=True):
                lockable.append(True)
        except LockUnavailable:  # the call is writing itself
            lockable.append(False)

    dry_run(session, scenario, try_to_lock)
    return tuple(lockable)


class _OtherConnection(contextlib.ExitStack):
    """Holds a lock until it is closed, or until the call has retried too often."""

    def __init__(self, session: Session) -> None:
        super().__init__()
        self._session = session
        self._retries = 0

    def start_reading(self) -> None:
        self.enter_context(self._session.storage.locked(self._session.directory, writes=False))

    def start_writing(self, _failpoint: Failpoint) -> None:
        with contextlib.suppress(LockUnavailable):  # this time, the call may be writing already
            self.enter_context(self._session.storage.locked(self._session.directory, writes=True))

    def count_retry(self) -> None:
        self._retries += 1
        if self._retries % MAX_RETRIES == 0:  # not only once: the call may have retried before the lock was taken
            self.close()


def _call_under_lock(session: Session, scenario: Scenario, write_from: int | None, clients: Sequence[int]) -> bool:
    """Run one trial: under a write lock from this failpoint on or, with None, under a read lock.

    Return True, which tells ``HandleReuse`` that the trial has reached its fault.
    """
    trial = Trial(session, scenario)
    opening_failpoints = session.clients.open_two()
    fault: Fault
    with contextlib.ExitStack() as stack:
        other = stack.enter_context(_OtherConnection(session))
        if write_from is None:
            fault = ReadLockHeld()
            stack.enter_context(session.progress.during(Remark("while another connection reads:")))
            # Without any listener, a cancelled call would stop the tracing of its connection. Then its own
            # ``PRAGMA busy_timeout`` would take effect, and it would wait for the lock instead of failing.
            stack.enter_context(on_failpoint(lambda _failpoint: None))
            other.start_reading()
        else:
            fault = WriteLockHeld(statement=opening_failpoints + write_from + 1)
            stack.enter_context(session.progress.during(Remark("while another connection writes:")))
            stack.enter_context(at_failpoint(write_from, other.start_writing))
        with on_blocked(other.count_retry):
            operation = trial.call(scenario.call)
    trial.check(FaultEvent(fault, operation), contended=True)
    trial.check_current_state()
    trial.check_recovery(clients)
    return True

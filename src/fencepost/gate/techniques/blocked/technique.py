"""Holds a lock on another connection during a call: a read lock throughout, or a write lock from a failpoint on.

The call must either succeed or fail with a lock error. Afterwards, both clients must be able to continue.
The storage decides what a lock is: Redis has none, so there a write lock means that its memory is full.

One more part looks for the lock errors that no timeout prevents; see ``timeouts``.
"""

import contextlib
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from fencepost.base.errors import NotApplicable, Unsupported
from fencepost.findings.kinds import Trigger
from fencepost.findings.traces import CallTrace
from fencepost.gate.engine.clients import SECOND_CLIENT
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.exploration import operation_parts
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.tasks import statements_stay_traced
from fencepost.gate.engine.trial import Trial, dry_run, recovery_variants
from fencepost.gate.stats import Stat
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import ScenarioTechnique
from fencepost.gate.techniques.blocked.timeouts import TIMEOUTS, check_timeouts, may_ignore_timeouts
from fencepost.gate.violations.faults import Fault, ReadLockHeld, WriteLockHeld
from fencepost.gate.violations.timeline import FaultEvent, Remark
from fencepost.model.explore import Scenario
from fencepost.storage.base import LockUnavailable, NothingToLock
from fencepost.storage.guard.addresses import ServerKind
from fencepost.storage.interception.failpoints import Failpoint, at_failpoint, on_blocked
from fencepost.storage.interception.tracing import append_fault, record_fault

MAX_SCENARIOS = 25
MAX_RETRIES = 50  # a call may retry forever, so the other connection releases its lock after this many attempts

READ_LOCKS = Stat("calls beside a reader", plural="calls under a read lock")
WRITE_LOCKS = Stat("beside a writer", plural="calls under a write lock")
OUT_OF_MEMORY = Stat(WRITE_LOCKS.key, plural="calls with the server out of memory")


@dataclass(frozen=True)
class _ReadLock:
    """A read lock that is held throughout the call."""


@dataclass(frozen=True)
class _WriteLock:
    """A write lock that is taken at the failpoint with this number, counted from 0."""

    failpoint: int


_Lock = _ReadLock | _WriteLock


class Blocked(ScenarioTechnique):
    name = "blocked"
    summary = "Holds a read or write lock on another connection during a call."
    adds_waits = True

    def parts(self, target: Target) -> Sequence[str]:
        return [*operation_parts(target), *([TIMEOUTS] if may_ignore_timeouts(target) else [])]

    def run(self, context: CheckContext) -> None:
        with context.session:
            if context.part == TIMEOUTS:
                check_timeouts(context)
                return
            for scenario in context.scenarios(MAX_SCENARIOS):
                self.run_scenario(context, scenario)
            if not context.stats.tried_anything:  # say so if that is because the storage has nothing to lock
                context.session.go_to(None)
                if reason := _why_no_read_lock(context.session):
                    raise NotApplicable(reason) if isinstance(reason, NothingToLock) else Unsupported(reason)

    def run_scenario(self, context: CheckContext, scenario: Scenario) -> None:
        session = context.session
        session.go_to(scenario)
        locks: list[_Lock] = [] if _why_no_read_lock(session) else [_ReadLock()]
        lockable = session.reuse.survey(scenario, partial(_lockable_failpoints, session, scenario))
        locks += [_WriteLock(number) for number, is_lockable in enumerate(lockable) if is_lockable]
        write_locks = OUT_OF_MEMORY if session.storage.kind is ServerKind.REDIS else WRITE_LOCKS
        for lock in context.points(locks):
            for clients in reversed(recovery_variants(context.target)):
                trial = partial(_call_under_lock, session, scenario, lock, clients)
                # A failpoint number means the same in another scenario only if that has the same lockable failpoints.
                session.reuse.run_fault(trial, scenario, fault=(lock, clients, lockable))
            context.count_fault(scenario.call, READ_LOCKS if isinstance(lock, _ReadLock) else write_locks)


def _why_no_read_lock(session: Session) -> LockUnavailable | None:
    """Return None if another connection can take a read lock on the storage as it is now."""
    try:
        with session.storage.locked(session.directory, writes=False):
            return None
    except LockUnavailable as error:
        return error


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
    session.storage.wait_until_idle(session.directory)  # this also notices a client whose requests are not seen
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
            if self._session.storage.kind is ServerKind.REDIS:
                record_fault(Trigger.SERVER_FULL, "the server runs out of memory")
            else:
                record_fault(Trigger.LOCK_TIMEOUT, "another connection takes a write lock")

    def release_after_many_retries(self) -> None:
        """Note that the call is waiting for a lock, and release ours if it keeps doing so."""
        self._retries += 1
        if self._retries % MAX_RETRIES == 0:  # not only once: the call may have retried before the lock was taken
            self.close()


def _call_under_lock(session: Session, scenario: Scenario, lock: _Lock, clients: Sequence[int]) -> bool:
    """Run one trial, after which these clients make another call. Return True, so that it is not repeated."""
    trial = Trial(session, scenario)
    opening_failpoints = session.clients.open_and_count_failpoints()
    session.clients.open(SECOND_CLIENT)
    trace = CallTrace()
    fault: Fault
    with contextlib.ExitStack() as stack:
        other = stack.enter_context(_OtherConnection(session))
        if isinstance(lock, _ReadLock):
            fault = ReadLockHeld()
            stack.enter_context(session.call_log.during(Remark("another connection holds a read lock")))
            # Tracing also overrides a ``PRAGMA busy_timeout`` within the call, which would wait until the lock is gone.
            stack.enter_context(statements_stay_traced())
            other.start_reading()
            append_fault(trace, Trigger.LOCK_TIMEOUT, "another connection takes a read lock")
        else:
            fault = WriteLockHeld(statement=opening_failpoints + lock.failpoint + 1)  # a reproducer counts from 1
            stack.enter_context(session.call_log.during(Remark("another connection holds a write lock")))
            stack.enter_context(at_failpoint(lock.failpoint, other.start_writing))
        with on_blocked(other.release_after_many_retries), session.clock.holding_a_lock():
            operation = trial.call(scenario.call, trace=trace)
    trial.check(FaultEvent(fault, operation), contended=True)
    trial.check_current_state()
    trial.check_recovery(clients)
    return True

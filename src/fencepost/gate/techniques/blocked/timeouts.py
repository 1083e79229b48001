"""Finds the lock errors of SQLite against which no timeout helps. This is one part of ``blocked``.

A lock error is usually excused, because the other connection may keep its lock for longer than the timeout. But SQLite
refuses at once if waiting could deadlock. That happens to a transaction that has read and now wants to write, and to a
switch to WAL. Any short write of another process causes such an error, so it is a bug unless the call retries.
"""

import itertools
import sqlite3

from fencepost.base.declarations import busy_results
from fencepost.findings.kinds import Trigger
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.trial import Trial
from fencepost.gate.stats import Stat
from fencepost.gate.target.target import Target
from fencepost.gate.violations.faults import BriefWriteLock
from fencepost.gate.violations.problems import TimeoutIgnored
from fencepost.gate.violations.timeline import FaultEvent
from fencepost.gate.violations.violation import Clause, Force
from fencepost.model.base import LOCKED, WAIT, Model
from fencepost.model.explore import Scenario
from fencepost.storage.interception.failpoints import Failpoint, FailpointKind, on_failpoint
from fencepost.storage.interception.tracing import record_fault
from fencepost.storage.sqlite.brief_lock import brief_lock

TIMEOUTS = "timeouts"
"""The name of the part."""
MAX_STATEMENTS = 60  # of a call or of ``open``; one that has more runs migrations, which never run twice at once
APPARENT_TIMEOUT_MS = 5000
"""Nothing waits this long. But code that retries by itself may take its deadline from ``PRAGMA busy_timeout``."""

FIRST_SWITCH = Clause(
    "first switch",
    Force.ADVICE,
    "Several processes can create a database at the same time.",
    "The file is still empty, so only the same switch to WAL in another process can hold the lock. That is rare.",
)
"""This makes a warning of a finding."""

BRIEF_LOCKS = Stat("calls beside a short write", plural="calls during a short write")


def may_ignore_timeouts(target: Target) -> bool:
    """Return whether the part applies. A contract, or a model's own ``excused``, says itself when a call may fail."""
    has_own_excuses = not target.is_inferred and type(target.model).excused is not Model.excused
    return target.storage.kind is None and target.traits.may_have_mistakes and not has_own_excuses


def check_timeouts(context: CheckContext) -> None:
    """Try each outcome of each operation, and the first call on a new storage. The session must have been entered."""
    target = context.target
    with target.instruments.watching(APPARENT_TIMEOUT_MS, sql_follows_clock=target.depends_on_time):
        _check_scenarios(context)


def _check_scenarios(context: CheckContext) -> None:
    scenarios = [each for each in context.exploration.short_scenarios if _must_wait(context.target, each)]
    for number, scenario in enumerate(scenarios):
        if context.reaches(scenario):
            opening = _statements_of_open(context, scenario)
            if number == 0:  # they are the same in all scenarios
                _lock_before_each(context, scenario, range(1, min(opening, MAX_STATEMENTS) + 1))
            _lock_before_each(context, scenario, range(opening + 1, opening + MAX_STATEMENTS + 1))
    first_calls = [scenario for scenario in scenarios if not scenario.prefix]
    if first_calls:
        first_write = max(first_calls, key=lambda scenario: scenario.changes_state)
        _lock_before_each(context, first_write, range(1, MAX_STATEMENTS + 1), never_opened=True)


def _must_wait(target: Target, scenario: Scenario) -> bool:
    """Return whether the callers of an operation are not declared to expect a lock error."""
    if scenario.call.function == WAIT:
        return False
    declared = busy_results(getattr(target.module, scenario.call.function))
    return not any(isinstance(each, type) and issubclass(sqlite3.OperationalError, each) for each in declared)


def _statements_of_open(context: CheckContext, scenario: Scenario) -> int:
    failpoints: list[Failpoint] = []
    with context.session.reuse.on_new_handles():
        context.session.go_to(scenario)
        with on_failpoint(failpoints.append):
            context.session.clients.open()
    return len(failpoints)


def _lock_before_each(
    context: CheckContext, scenario: Scenario, statements: range, *, never_opened: bool = False
) -> None:
    for statement in statements:
        with context.session.reuse.on_new_handles():
            if not _call_during_write(context, scenario, statement, never_opened=never_opened):
                return


def _call_during_write(context: CheckContext, scenario: Scenario, statement: int, *, never_opened: bool) -> bool:
    """Open a handle and make the call, with a lock before this failpoint. Return whether it has a later one."""
    trial = Trial(context.session, scenario, never_opened=never_opened)
    numbers = itertools.count(1)
    with brief_lock() as lock:

        def take_lock(failpoint: Failpoint) -> None:
            if next(numbers) == statement and failpoint.kind is FailpointKind.STATEMENT and lock.take():
                record_fault(Trigger.CONCURRENCY, "another connection starts a short write")
                context.count_fault(scenario.call, BRIEF_LOCKS)

        with on_failpoint(take_lock):
            operation = trial.call(scenario.call)
    if lock.refused is not None and operation.result == LOCKED:
        trial.record_unchecked(FaultEvent(BriefWriteLock(statement, creates_storage=never_opened), operation))
        violation = trial.violation(TimeoutIgnored(operation, lock.refused))
        if lock.was_empty and "journal_mode" in lock.refused.lower():
            violation.clauses = [FIRST_SWITCH]
        raise violation
    return next(numbers) > statement + 1

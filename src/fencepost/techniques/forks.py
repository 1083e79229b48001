"""Lets a fork use the handle that its parent has opened, as with gunicorn's preload or Celery's prefork.

The fork closes the handle; or exits without closing it; or makes a call, and is perhaps killed in it. The parent must
then be able to continue. In further parts, both make a call at the same time, and a thread forks while another one is
in the middle of a call.
"""

import contextlib
import gc
import os
from collections.abc import Callable, Sequence
from multiprocessing.connection import Connection

from fencepost.engine.clients import FIRST_CLIENT
from fencepost.engine.context import CheckContext
from fencepost.engine.exploration import operation_parts
from fencepost.engine.fork import Fork
from fencepost.engine.session import Session
from fencepost.engine.stopwatch import Stopwatch
from fencepost.engine.trial import Trial
from fencepost.failpoints import at_failpoint
from fencepost.model.base import CLOSE, LOCKED, Call
from fencepost.model.explore import Scenario
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.problems import ForkBlocked, SharedConnection
from fencepost.program.shared_connections import forks_share_connection, inherited_connections
from fencepost.program.threads import preempt_at_moment
from fencepost.reproducer.faults import CalledInFork, CalledInTwoForks, ForkedDuringCall, RacingWithFork
from fencepost.stats import Stat
from fencepost.storage.base import ServerStorage
from fencepost.target.target import Target
from fencepost.techniques.base import Profile, Technique
from fencepost.techniques.forked_calls import die_at, receive_operation, send_outcome
from fencepost.techniques.moments import Moment, moments_of
from fencepost.techniques.rivals import draw_rivals
from fencepost.timeline import FaultEvent, Remark
from fencepost.traces import CallTrace

MAX_SCENARIOS = 10
KILL_FAILPOINTS = 6  # the fork is killed at one of its first failpoints; if it has fewer, it survives
RACES_PER_SCENARIO = 10
BLOCKED_AFTER_S = 5  # a fork whose call takes longer is taken to be deadlocked
AT_THE_SAME_TIME = "at the same time"
IN_THE_MIDDLE = "in the middle"

FORKS = Stat("copies of the process", plural="forks")


class Forks(Technique):
    name = "forks"
    summary = "Uses a handle in a forked process, as gunicorn --preload and Celery prefork workers do."
    profile = Profile(runs_in_chaos=True)

    def parts(self, target: Target) -> Sequence[str]:
        if not target.options.forks:
            return []
        parts = [*operation_parts(target), AT_THE_SAME_TIME]
        if target.options.threads:
            parts.append(IN_THE_MIDDLE)
        return parts

    def run(self, context: CheckContext) -> None:
        with context.session:
            if context.part in (AT_THE_SAME_TIME, IN_THE_MIDDLE):
                for scenario in context.short_scenarios(MAX_SCENARIOS):
                    if context.part == AT_THE_SAME_TIME:
                        _look_for_shared_connection(context.session, scenario)
                    _race_with_forks(context, scenario)
            else:
                for scenario in context.scenarios(MAX_SCENARIOS):
                    _take_turns_with_forks(context, scenario)


def _take_turns_with_forks(context: CheckContext, scenario: Scenario) -> None:
    session = context.session
    releases = [session.clients.close, session.clients.handles.abandon]
    for release in releases:
        _fork_releases_handle(session, scenario, release)
    kill_points = [None, context.random.randrange(KILL_FAILPOINTS)]
    for killed_at in kill_points:
        _fork_makes_call(session, scenario, killed_at)
    context.count_fault(scenario.call, FORKS, len(releases) + len(kill_points))


def _fork_releases_handle(session: Session, scenario: Scenario, release: Callable[[], None]) -> None:
    """Run one trial in which a fork gives up the handle, and its parent then makes the call."""
    trial = Trial(session, scenario)
    session.clients.open()
    trial.record_unchecked(FaultEvent(CalledInFork(), Operation(Call(CLOSE), None)))

    def release_handle(pipe: Connection) -> None:
        release()
        gc.collect()  # run the finalizers, as the exit of an interpreter does
        pipe.send(None)

    with session.fork(release_handle) as fork:
        fork.receive()
    trial.call_and_check(scenario.call)
    trial.check_recovery(clients=[FIRST_CLIENT])


def _fork_makes_call(session: Session, scenario: Scenario, killed_at: int | None) -> None:
    """Run one trial in which a fork makes the call, and is killed at this failpoint unless that is None."""
    trial = Trial(session, scenario)
    session.clients.open()

    def make_call(pipe: Connection) -> None:
        trace = CallTrace()
        with contextlib.ExitStack() as stack:
            if killed_at is not None:
                stack.enter_context(at_failpoint(killed_at, lambda failpoint: die_at(failpoint, pipe, trace)))
            operation = trial.call(scenario.call, trace=trace)
        send_outcome(session, pipe, operation)

    with session.fork(make_call) as fork:
        operation = receive_operation(session, fork, scenario.call)
    if operation.result is INDETERMINATE:
        trial.remark("a forked child makes this call, and exits or is killed before it returns")
        trial.check(operation)
    else:
        trial.check(FaultEvent(CalledInFork(), operation))
    trial.check_recovery(clients=[FIRST_CLIENT])


def _look_for_shared_connection(session: Session, scenario: Scenario) -> None:
    """Run one trial in which the parent makes the call, and two forks then make the next one without a response."""
    storage = session.storage
    if not isinstance(storage, ServerStorage):
        return
    trial = Trial(session, scenario)
    trial.call_and_check(scenario.call)  # many clients connect only when they are first used
    call = trial.choose_next_call() if trial.states else None
    connections = inherited_connections(storage.serves)
    if call is None or not connections:
        return

    def make_call() -> None:
        session.activity.detach()  # this call is meant to hang
        trial.call(call)

    if forks_share_connection(make_call, connections, Stopwatch(os.getpid()).elapsed):
        trial.record_unchecked(FaultEvent(CalledInTwoForks(), Operation(call, INDETERMINATE)))
        raise trial.violation(SharedConnection())


def _race_with_forks(context: CheckContext, scenario: Scenario) -> None:
    session = context.session
    moments = [None] * RACES_PER_SCENARIO if context.part == AT_THE_SAME_TIME else moments_of(session, scenario)
    for moment in moments:
        if rivals := draw_rivals(context.random, context.target.model, scenario):
            _Race(session, scenario, rivals[0]).run(moment)
            context.count_fault(scenario.call, FORKS)


class _Race:
    """One trial in which a fork makes the rival call while its parent makes the call of the scenario."""

    def __init__(self, session: Session, scenario: Scenario, rival: Call) -> None:
        self._session = session
        self._rival = rival
        self._trial = Trial(session, scenario)
        self._operation = Operation(scenario.call, INDETERMINATE)
        self._fork: Fork | None = None

    def run(self, moment: Moment | None) -> None:
        """Fork from a second thread at this moment of the call or, with None, just before the call."""
        self._session.clients.open()
        self._session.target.instruments.untrace_shared_connections()
        if moment is None:
            with self._session.progress.during(Remark("a forked child makes a call concurrently")):
                self._fork = self._session.fork(self._make_rival_call)
                self._make_call()
        else:
            preempt_at_moment(self._make_call, moment.matcher(), self._fork_and_wait)
        if self._fork is None:  # the call did not reach the moment
            return

        timeout_s = BLOCKED_AFTER_S if moment is None else 0  # at a moment, ``_fork_and_wait`` has waited already
        with self._fork:
            rival = self._rival_operation(self._fork, timeout_s)
        fault = RacingWithFork() if moment is None else ForkedDuringCall(moment.at)
        event = FaultEvent(fault, self._operation, (rival,))
        if rival.result in (INDETERMINATE, LOCKED):
            self._trial.record_unchecked(event)
            raise self._trial.violation(ForkBlocked(gives_up=rival.result == LOCKED))
        self._trial.check(event)
        self._trial.check_recovery(clients=[FIRST_CLIENT])

    def _make_call(self) -> None:
        self._operation = self._trial.call(self._operation.call)

    def _fork_and_wait(self) -> None:
        self._fork = self._session.fork(self._make_rival_call)
        self._fork.pipe.poll(BLOCKED_AFTER_S)

    def _make_rival_call(self, pipe: Connection) -> None:
        """In the fork: make the call. After a lock error, which the parent's call may cause, wait for a retry."""
        while True:
            operation = self._trial.call(self._rival)
            if not send_outcome(self._session, pipe, operation) or operation.result != LOCKED:
                return
            pipe.recv()

    def _rival_operation(self, fork: Fork, timeout_s: float) -> Operation:
        """Return the operation of the fork, now that the parent's call is over. It has no result if it hangs."""
        if not fork.pipe.poll(timeout_s):
            return Operation(self._rival, INDETERMINATE)
        operation = receive_operation(self._session, fork, self._rival)
        if operation.result == LOCKED:
            fork.pipe.send(None)  # ask for a retry, now that no lock is held
            operation = receive_operation(self._session, fork, self._rival)
        return operation

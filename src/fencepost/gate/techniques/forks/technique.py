"""Lets a fork use the handle that its parent has opened, as with gunicorn's preload or Celery's prefork.

The fork closes the handle; or exits without closing it; or makes a call, and is perhaps killed in it. The parent must
then be able to continue. In further parts, both make a call at the same time, and a thread forks while another one is
in the middle of a call. That fork makes a call, or ends (``exits``).
"""

import contextlib
import os
from collections.abc import Sequence
from multiprocessing.connection import Connection

from fencepost.findings.traces import CallTrace
from fencepost.gate.building_blocks.forked_calls import die_at, receive_operation, send_outcome
from fencepost.gate.building_blocks.moments import Moment, call_with_pause, moments_of
from fencepost.gate.building_blocks.rivals import draw_rivals
from fencepost.gate.engine.clients import FIRST_CLIENT
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.exploration import operation_parts
from fencepost.gate.engine.fork import Fork
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.stopwatch import Stopwatch
from fencepost.gate.engine.trial import Trial
from fencepost.gate.stats import Stat
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, Technique
from fencepost.gate.techniques.forks.exit_handlers import ExitHandlers, keep_temporary_directories
from fencepost.gate.techniques.forks.exits import end_forks_during_call, give_up_handle
from fencepost.gate.techniques.forks.waits import Child
from fencepost.gate.violations.faults import (
    ENDINGS,
    CalledInFork,
    CalledInTwoForks,
    ForkedDuringCall,
    ForkEnds,
    RacingWithFork,
)
from fencepost.gate.violations.problems import ForkBlocked, Problem, ProcessExited, SharedConnection
from fencepost.gate.violations.timeline import FaultEvent, Remark
from fencepost.model.base import LOCKED, Call
from fencepost.model.explore import Scenario
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.program.shared_connections import forks_share_connection, inherited_connections
from fencepost.storage.base import ServerStorage
from fencepost.storage.interception.failpoints import at_failpoint, on_blocked

MAX_SCENARIOS = 10
KILL_FAILPOINTS = 6  # the fork is killed at one of its first failpoints; if it has fewer, it survives
RACES_PER_SCENARIO = 10
AT_THE_SAME_TIME = "at the same time"
IN_THE_MIDDLE = "in the middle"
EXIT_IN_THE_MIDDLE = "exit in the middle"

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
            parts += [IN_THE_MIDDLE, EXIT_IN_THE_MIDDLE]
        return parts

    def run(self, context: CheckContext) -> None:
        keep_temporary_directories()
        exit_handlers = ExitHandlers()
        with exit_handlers.watching(), context.session as session:
            if context.part == AT_THE_SAME_TIME:
                for scenario in context.short_scenarios(MAX_SCENARIOS):
                    _look_for_shared_connection(session, scenario)
                    _race_with_forks(context, scenario, [None] * RACES_PER_SCENARIO)
            elif context.part == IN_THE_MIDDLE:
                for scenario in context.short_scenarios(MAX_SCENARIOS):
                    _race_with_forks(context, scenario, moments_of(session, scenario))
            elif context.part == EXIT_IN_THE_MIDDLE:
                for scenario in context.short_scenarios(MAX_SCENARIOS):
                    context.count_fault(scenario.call, FORKS, end_forks_during_call(context, scenario, exit_handlers))
            else:
                for scenario in context.scenarios(MAX_SCENARIOS):
                    _take_turns_with_forks(context, scenario, exit_handlers)


def _take_turns_with_forks(context: CheckContext, scenario: Scenario, exit_handlers: ExitHandlers) -> None:
    session = context.session
    for ending in ENDINGS:
        _fork_ends(session, scenario, ending, exit_handlers)
    kill_points = [None, context.random.randrange(KILL_FAILPOINTS)]
    for killed_at in kill_points:
        _fork_makes_call(session, scenario, killed_at)
    context.count_fault(scenario.call, FORKS, len(ENDINGS) + len(kill_points))


def _fork_ends(session: Session, scenario: Scenario, ending: str, exit_handlers: ExitHandlers) -> None:
    """Run one trial in which a fork gives up the handle, and its parent then makes the call."""
    trial = Trial(session, scenario)
    exit_handlers.drop_stale()
    session.clients.open()
    trial.record_unchecked(FaultEvent(ForkEnds(), Operation(Call(ending), None)))
    with session.fork(lambda _pipe: give_up_handle(session, ending)) as fork:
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


def _race_with_forks(context: CheckContext, scenario: Scenario, moments: Sequence[Moment | None]) -> None:
    for moment in context.points(moments):
        if rivals := draw_rivals(context.random, context.target.model, scenario):
            _Race(context.session, scenario, rivals[0]).run(moment)
            context.count_fault(scenario.call, FORKS)


class _Race:
    """One trial in which a fork makes the rival call while its parent makes the call of the scenario."""

    def __init__(self, session: Session, scenario: Scenario, rival: Call) -> None:
        self._session = session
        self._call = scenario.call
        self._rival = rival
        self._trial = Trial(session, scenario)

    def run(self, moment: Moment | None) -> None:
        """Fork from a second thread at this moment of the call or, with None, just before the call."""
        self._session.clients.open()
        self._session.target.instruments.untrace_shared_connections()
        with Child(self._session, self._make_rival_call) as child:
            operation = self._make_call(child, moment)
            if child.fork is None:  # the call did not reach the moment
                return
            rival = self._rival_operation(child, child.fork)
            problem = self._problem_of(rival, child, child.fork)

        fault = RacingWithFork() if moment is None else ForkedDuringCall(moment.at)
        event = FaultEvent(fault, operation, (rival,))
        if problem:
            self._trial.record_unchecked(event)
            raise self._trial.violation(problem)
        self._trial.check(event)
        self._trial.check_recovery(clients=[FIRST_CLIENT])

    def _make_call(self, child: Child, moment: Moment | None) -> Operation:
        with on_blocked(child.parent_waits):
            if moment is not None:
                operation = call_with_pause(self._trial, self._call, moment, child.start_from_another_thread)
                child.await_start()
                return operation
            with self._session.call_log.during(Remark("a forked child makes a call concurrently")):
                child.start()
                return self._trial.call(self._call)

    def _make_rival_call(self, child: Child, pipe: Connection) -> None:
        """In the fork: make the call. After a lock error, which the parent's call may cause, wait for a retry."""
        while True:
            operation = self._trial.call(self._rival)
            child.note_done()
            if not send_outcome(self._session, pipe, operation) or operation.result != LOCKED:
                return
            pipe.recv()

    def _rival_operation(self, child: Child, fork: Fork) -> Operation:
        """Return the operation of the fork, now that the parent's call is over. It has no result if it hangs."""
        operation = child.receive_operation(self._rival)
        if operation.result == LOCKED:
            fork.pipe.send(None)  # ask for a retry, now that no lock is held
            operation = child.receive_operation(self._rival)
        return operation

    @staticmethod
    def _problem_of(rival: Operation, child: Child, fork: Fork) -> Problem | None:
        if rival.result is INDETERMINATE and fork.has_exited:
            return None if child.is_done else ProcessExited()  # if it is done, its result cannot leave the process
        if rival.result in (INDETERMINATE, LOCKED):
            return ForkBlocked(gives_up=rival.result == LOCKED, function=rival.call.function)
        return None

"""Runs one schedule of a race, and checks it against the model."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

from fencepost.drivers.files.calls import FileVerb
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.process_host import ActorExited
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.trial import Trial
from fencepost.gate.reproducer.turns import turns_of
from fencepost.gate.stats import Stat
from fencepost.gate.techniques.interleave.actors import FIRST_THREADED_CLIENT, ActorLog, Actors
from fencepost.gate.techniques.interleave.pauses import Pause, is_due_to_an_expiry, is_same_failure
from fencepost.gate.techniques.interleave.races import Race
from fencepost.gate.violations.faults import Scheduled
from fencepost.gate.violations.problems import Deadlock, ProcessExited
from fencepost.gate.violations.timeline import FaultEvent
from fencepost.gate.violations.violation import OwnHandles, Violation
from fencepost.model.base import WAIT, Call
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.schedules.executions import Execution, HiddenWait, Inconclusive
from fencepost.schedules.strategies import Chooser, replay

SCHEDULES = Stat("interleavings", plural="schedules")
RIVAL_CALLS = Stat("calls within another", plural="concurrent calls", singular="concurrent call")
_ON_OPEN_FILES = (FileVerb.READ, FileVerb.WRITE, FileVerb.FLOCK, FileVerb.LOCKF)


def count_schedule(context: CheckContext, call: Call, rival_calls: int) -> None:
    context.count_fault(call, SCHEDULES)
    context.count_fault(call, RIVAL_CALLS, rival_calls)


def was_call_intercepted(execution: Execution) -> bool:
    """Return whether the first actor has used the storage in a way at which it can be paused.

    An operation on a file that is open already, such as ``flock``, is no failpoint, but it is a step.
    """
    if actor_logs(execution)[0].failpoints:
        return True
    marks = {mark for action in execution.actions if action.actor == 0 for mark in action.marks}
    return any(verb.value in marks for verb in _ON_OPEN_FILES)


class Hosting(Enum):
    """Where the actors run, from the fastest to the most faithful."""

    REUSED_HANDLES = auto()
    THREADS = auto()
    """On new handles."""
    PROCESSES = auto()


@dataclass(eq=False)
class ScheduleFailed(Exception):
    """An execution has an outcome that the model forbids."""

    race: Race
    hosting: Hosting
    execution: Execution
    violation: Violation


class ThreadsDiffer(Exception):
    """The code under test does not behave in threads as it does in processes."""


@dataclass(frozen=True)
class Trials:
    """The trials of one race. ``run`` is the ``Run`` of a search."""

    session: Session
    race: Race
    hosting: Hosting
    pass_over: Callable[[Violation], bool]
    """An accepted violation counts as a pass, so that neither the search nor shrinking ends at it."""

    def run(self, choose: Chooser) -> Execution:
        """Run and check one execution. Raise ``ScheduleFailed``, ``ThreadsDiffer`` or ``Inconclusive``."""
        try:
            return self._run(choose)
        except ScheduleFailed as failure:
            if self._needs_a_long_pause(failure) or self.pass_over(failure.violation):
                return failure.execution
            raise

    def _run(self, choose: Chooser, pause: Pause | None = None) -> Execution:
        """Run and check one execution. With ``pause``, only that part of the race's wait passes within the call."""
        reuse = self.session.reuse
        with reuse.on_reused_handles() if self.hosting is Hosting.REUSED_HANDLES else reuse.on_new_handles():
            trial = self._start()
            prefix = list(trial.steps)
            execution = self._execute_with(pause, choose) if pause else self._execute(self.race, choose)
            raise_actors_error(trial, execution)
            trial.steps[:] = prefix
            try:
                _check(trial, execution, self.race)
            except Violation as violation:
                if self.race.keeps_handles:
                    violation.layout = OwnHandles()
                raise ScheduleFailed(self.race, self.hosting, execution, violation) from None
        return execution

    def _start(self) -> Trial:
        session = self.session
        rivals = [calls[-1] for calls in self.race.rivals]
        if not self.race.keeps_handles:
            return Trial(session, self.race.scenario, rivals=rivals)
        if self.hosting is Hosting.PROCESSES:
            raise Inconclusive("the calls need processes, and also the handles of earlier calls")
        session.backends()  # the first call closes all handles
        session.clients.threads.enable()
        trial = Trial(session)
        trial.check_prefix(session.make_prefix(self.race.scenario, rivals, FIRST_THREADED_CLIENT))
        return trial

    def _needs_a_long_pause(self, failure: ScheduleFailed) -> bool:
        if not self.race.is_pause:
            return False

        def fails_with(pause: Pause) -> bool:
            try:
                self._run(replay(failure.execution.schedule), pause)
            except ScheduleFailed as again:
                return is_same_failure(self.session.target, again.violation, failure.violation)
            return False

        return not is_due_to_an_expiry(self.race.wait.arguments[0], fails_with)

    def _execute_with(self, pause: Pause, choose: Chooser) -> Execution:
        self.session.clock.advance(pause.start)
        execution = self._execute(replace(self.race, rivals=((Call(WAIT, (pause.seconds,)),),)), choose)
        self.session.clock.advance(self.race.wait.arguments[0] - pause.end)
        return execution

    def _execute(self, race: Race, choose: Chooser) -> Execution:
        actors = Actors(self.session, race)
        if self.hosting is Hosting.PROCESSES:
            return actors.run_in_processes(choose)
        try:
            return actors.run_in_threads(choose)
        except HiddenWait:  # a lock in memory keeps only threads apart, so it would hide the races between processes
            raise ThreadsDiffer from None


def actor_logs(execution: Execution) -> list[ActorLog]:
    """Return what each actor of an execution from ``Trials.run`` has done."""
    values = [execution.outcomes[actor].value for actor in sorted(execution.outcomes)]
    return [value for value in values if isinstance(value, ActorLog)]


def raise_actors_error(trial: Trial, execution: Execution) -> None:
    """Raise what was no result of a call, such as ``SystemExit`` or a mistake in the check file."""
    for outcome in execution.outcomes.values():
        if isinstance(outcome.error, ActorExited):
            raise trial.violation(ProcessExited())
        if outcome.error is not None:
            raise outcome.error


def _check(trial: Trial, execution: Execution, race: Race) -> None:
    actors = actor_logs(execution)
    if not actors[0].operations:  # its call needs an object that the prefix has not returned
        return
    operations = [operation for actor in actors for operation in actor.operations]
    if execution.deadlocked:
        raise _deadlock(trial, execution, operations)
    if race.is_pause:
        operations[1] = replace(operations[1], call=race.wait)  # the model knows only the whole wait
    trial.check_race(FaultEvent(_fault(trial, execution), operations[0], tuple(operations[1:])))
    if race.is_pause and trial.states:
        trial.call_and_check(race.wait)  # this ends a lease that began at either time, and shows a lost expiry
    trial.check_final_state()


def _fault(trial: Trial, execution: Execution) -> Scheduled:
    return Scheduled(turns_of(execution, trial.session.storage.kind))


def _deadlock(trial: Trial, execution: Execution, operations: Sequence[Operation]) -> Violation:
    """Return the violation, without the results that the calls got only because the scheduler ended their wait."""
    stuck = []
    reached = [operation for operation in operations if operation.client not in execution.deadlocked]
    for actor in execution.deadlocked:
        *returned, last = [operation for operation in operations if operation.client == actor]
        stuck.append(replace(last, result=INDETERMINATE))
        reached += [*returned, stuck[-1]]
    first, *rivals = sorted(reached, key=lambda operation: operation.client)
    trial.record_unchecked(FaultEvent(_fault(trial, execution), first, tuple(rivals)))
    return trial.violation(Deadlock(tuple(stuck)))

"""Confirms a failing schedule with real processes, and looks for a simpler one."""

import contextlib
from collections.abc import Sequence
from dataclasses import replace

from fencepost.gate.engine.session import Session
from fencepost.gate.engine.trial import Trial
from fencepost.gate.techniques.interleave.races import Race
from fencepost.gate.techniques.interleave.trials import Hosting, ScheduleFailed, ThreadsDiffer, Trials
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import Call, Model
from fencepost.model.queries import allowed_calls, steps
from fencepost.schedules.executions import Execution, Inconclusive
from fencepost.schedules.independence import Independence
from fencepost.schedules.search import Search, simplest
from fencepost.schedules.strategies import Chooser, replay

MAX_SHRINKING_STEPS = 2000  # in all executions together, so that long calls do not delay their finding
SCHEDULES_PER_SMALLER_RACE = 60


def new_independence() -> Independence:
    return Independence(order_is_read=True)  # every trial ends by reading the whole state


def is_beyond_the_model(session: Session, race: Race) -> bool:
    """Return whether the calls fail even one after another, in an order that the model never offers.

    A rival can turn a call into one that ``actions`` leaves out on purpose, such as a second insert of the same key.
    """
    target = session.target
    if not (target.traits.may_have_mistakes and target.conventions.is_exact):  # such models define every call
        return False
    orders = [calls for calls in race.sequential_orders() if not _are_offered(target.model, race, calls)]
    try:
        for calls in orders:
            with session.reuse.on_new_handles():
                trial = Trial(session, race.scenario)
                for call in filter(trial.can_call, calls):
                    if trial.states:
                        trial.call_and_check(call)
                trial.check_final_state()
    except Violation:
        return True
    return False


def _are_offered(model: Model, race: Race, calls: Sequence[Call]) -> bool:
    states = [race.scenario.before]
    for call in calls:
        for state in states:
            offered = allowed_calls(model.large, state).get(call.function, ())
            if all(other.arguments != call.arguments for other in offered):
                return False
        states = [after for state in states for after, _ in steps(model, state, call)]
    return True


def confirm_and_shrink(trials: Trials, failure: ScheduleFailed) -> Violation:
    """Return the simplest violation that processes show. Raise ``ThreadsDiffer`` if they do not show this one."""
    confirmed = _in_processes(trials, failure)
    if confirmed is None:
        raise ThreadsDiffer
    # Shrink while the violation is being handled. If that fails, the runner then finds the violation in
    # the context of the new exception, and still reports it.
    try:
        raise confirmed
    except Violation:
        smaller = _Shrinker(trials, failure).shrink()
        if smaller is failure:
            return confirmed
        return _in_processes(trials, smaller) or confirmed


def _in_processes(trials: Trials, failure: ScheduleFailed) -> Violation | None:
    """Return the violation of the same schedule with a process for each actor, or None if there is none."""
    if failure.hosting is Hosting.PROCESSES:
        return failure.violation
    try:
        replace(trials, race=failure.race, hosting=Hosting.PROCESSES).run(replay(failure.execution.schedule))
    except ScheduleFailed as again:
        return again.violation
    except Inconclusive:
        return failure.violation  # processes cannot contradict it
    return None


class _OutOfSteps(Exception):
    """Shrinking has used up its budget."""


class _Shrinker:
    """Looks for a failure with fewer calls, and then for one with fewer preemptions."""

    def __init__(self, trials: Trials, failure: ScheduleFailed) -> None:
        self._trials = trials
        self._best = failure
        self._latest: ScheduleFailed | None = None  # of the latest execution
        self._steps_left = MAX_SHRINKING_STEPS

    def shrink(self) -> ScheduleFailed:
        with contextlib.suppress(_OutOfSteps, Inconclusive, ThreadsDiffer):
            while self._remove_a_call():
                pass
            self._trials = replace(self._trials, race=self._best.race)
            simplest(self._run, new_independence(), self._best.execution, self._keep_if_failed, min_preemptions=1)
        return self._best

    def _remove_a_call(self) -> bool:
        session = self._trials.session
        for race in self._best.race.with_fewer_calls():
            if race.is_fair(session.target.model) and not is_beyond_the_model(session, race):
                self._trials = replace(self._trials, race=race)
                search = Search(self._run, new_independence(), budget=SCHEDULES_PER_SMALLER_RACE)
                if any(map(self._keep_if_failed, search)):
                    return True
        return False

    def _run(self, choose: Chooser) -> Execution:
        self._steps_left -= len(self._best.execution.steps)
        if self._steps_left < 0:
            raise _OutOfSteps
        self._latest = None
        try:
            return self._trials.run(choose)
        except ScheduleFailed as failure:
            self._latest = failure
            return failure.execution

    def _keep_if_failed(self, _execution: Execution) -> bool:
        self._best = self._latest or self._best
        return self._latest is not None

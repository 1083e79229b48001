"""Kills a process in the middle of a call. The call must be atomic, and other processes must be able to continue.

For each failpoint of the call, in turn:

1. A new process makes the call, and pauses at the failpoint.
2. psutil kills it there, with SIGKILL.
3. Another process reads what is left, or continues with it.

A killed call may or may not have taken effect. At a fault hook, the model says which of the two is correct.
"""

import itertools
import signal
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from multiprocessing.connection import Connection
from typing import NoReturn

import psutil

from fencepost.findings.kinds import Trigger
from fencepost.findings.traces import CallTrace
from fencepost.gate.building_blocks.atomicity import (
    FIRST_OPEN,
    CrashChecker,
    parts_with_first_open,
    scenarios_with_first_open,
    start_trial,
)
from fencepost.gate.building_blocks.forked_calls import portable_tickets, record_kill
from fencepost.gate.engine.calling import Tickets
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.trial import Trial
from fencepost.gate.results import Priority
from fencepost.gate.stats import Stat
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, ScenarioTechnique
from fencepost.gate.violations.faults import Killed, KilledAtEffect
from fencepost.gate.violations.problems import ProcessExited
from fencepost.gate.violations.timeline import CancelledCall, FaultEvent
from fencepost.model.base import Call
from fencepost.model.explore import Scenario
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.model.queries import steps
from fencepost.storage.interception.failpoints import Failpoint, at_failpoint, on_effect
from fencepost.storage.interception.tracing import append_fault, record_fault

MAX_SCENARIOS = 8

KILLS = Stat("processes killed", plural="kill points", singular="kill point")
KILLS_AT_HOOKS = Stat("at a hook", plural="at fault hooks", singular="at a fault hook")
NO_FAILPOINT = "the call has no failpoint, so the process was killed only after the call had returned"


@dataclass(frozen=True)
class Pause:
    """The point at which a process waits to be killed."""

    failpoint: Failpoint | None
    """None if the call has returned."""
    is_open: bool
    """Whether the handle is open. The first failpoints belong to ``open``, not to the call."""
    trace: CallTrace
    tickets: Tickets
    """With them, probes can ask for what the call has returned."""


class Kill(ScenarioTechnique):
    name = "kill"
    summary = "Kills the process at each failpoint of a call, and checks that the call is atomic."
    # The first open is a single scenario, and many libraries create their tables outside of a transaction.
    profile = Profile(runs_in_chaos=True, priorities={FIRST_OPEN: Priority.LIKELY})

    def parts(self, target: Target) -> Sequence[str]:
        return parts_with_first_open(target)

    def run(self, context: CheckContext) -> None:
        checker = CrashChecker(context)
        with context.session:
            for scenario in scenarios_with_first_open(context, MAX_SCENARIOS):
                _kill_at_each_failpoint(context, checker, scenario)
        note_missing_failpoints(context)

    def run_scenario(self, context: CheckContext, scenario: Scenario) -> None:
        _kill_at_each_failpoint(context, CrashChecker(context), scenario)


def _kill_at_each_failpoint(context: CheckContext, checker: CrashChecker, scenario: Scenario) -> None:
    for trial in _killed_at_effects(context, scenario):
        checker.check(trial)
        context.count_fault(scenario.call, KILLS, during_call=False)  # only a failpoint shows that the storage is seen

    # Such as {"after-claim": False, "after-commit": True}: whether the change survives a kill at each hook.
    hooks = context.target.model.hooked(scenario.before, scenario.call, scenario.after, scenario.result)
    passed: list[Failpoint] = []
    for number in context.points(itertools.count()):
        trial = start_trial(context, scenario)
        pause = _kill_at_failpoint(trial, scenario.call, failpoint_number=number)
        failpoint = pause.failpoint
        is_hook = failpoint is not None and failpoint.text in hooks
        _record_outcome(trial, scenario, pause, passed, hooks)
        checker.check(trial)

        context.count_fault(scenario.call, KILLS, during_call=pause.is_open and failpoint is not None)
        context.stats.tally(KILLS_AT_HOOKS, happened=is_hook)
        if failpoint is None:
            return
        passed.append(failpoint)


def _kill_at_failpoint(trial: Trial, call: Call, failpoint_number: int) -> Pause:
    """Make the call in a new process, and kill it at this failpoint, or after the call if it never gets there."""

    def make_call(pipe: Connection) -> None:
        trace = CallTrace()

        def wait_for_kill(failpoint: Failpoint | None) -> NoReturn:
            tickets = {}
            if failpoint is None:
                tickets = portable_tickets(trial.session) if trial.session.target.is_inferred else {}
                append_fault(trace, Trigger.KILL, "killed by SIGKILL after the call returned")
            else:
                record_kill(failpoint)
            pipe.send(Pause(failpoint, trial.session.clients.any_open, trace, tickets))
            while True:  # ``pause()`` returns after any signal that has a handler, so call it again
                signal.pause()

        with at_failpoint(failpoint_number, wait_for_kill):
            trial.call(call, trace=trace)
        wait_for_kill(None)

    with trial.session.fork(make_call) as fork:
        pause: Pause | None = fork.receive()
        victim = psutil.Process(fork.pid)
        victim.kill()
        victim.wait()
    if pause is None:
        trial.record_unchecked(Operation(call, INDETERMINATE))
        raise trial.violation(ProcessExited())
    trial.session.call_log.tickets.update(pause.tickets)
    return pause


def _record_outcome(
    trial: Trial,
    scenario: Scenario,
    pause: Pause,
    passed: Sequence[Failpoint],
    hooks: Mapping[str, bool],
) -> None:
    """Record the killed call. Its effect is uncertain, unless it had already returned or was at a hook."""
    failpoint = pause.failpoint
    operation = Operation(scenario.call, INDETERMINATE, trace=pause.trace)
    before = {scenario.before} if trial.session.target.conventions.is_exact else trial.states
    after = {after for state in before for after, _ in steps(trial.model, state, scenario.call)}
    if failpoint is None:
        trial.check(FaultEvent(Killed(statement=None), operation))
        if not isinstance(scenario.call, CancelledCall):  # a cancelled call may end without having done its work
            trial.assume(after)
    elif failpoint.text in hooks:
        trial.remark(f"the process is killed at the fault hook {failpoint.text}")
        trial.check(operation)
        trial.assume(after if hooks[failpoint.text] else before)
    else:
        statements = [earlier for earlier in passed if earlier.text not in hooks]  # a reproducer counts no hooks
        trial.check(FaultEvent(Killed(statement=len(statements) + 1), operation))


def _killed_at_effects(context: CheckContext, scenario: Scenario) -> Iterator[Trial]:
    """Kill the call just before and just after each of its calls of ``EFFECTS``, and yield the trial of each kill."""
    if context.target.effects is None:
        return
    for point in itertools.count():
        trial = start_trial(context, scenario)
        trace = _kill_at_effect(trial, scenario.call, point)
        if trace is None:
            return
        fault = KilledAtEffect(number=point // 2 + 1, is_after=point % 2 == 1)
        trial.check(FaultEvent(fault, Operation(scenario.call, INDETERMINATE, trace=trace)))
        yield trial


def _kill_at_effect(trial: Trial, call: Call, point: int) -> CallTrace | None:
    """Make the call in a process that dies at this point. Return its trace, or None if it does not get there."""

    def make_call(pipe: Connection) -> None:
        trace = CallTrace()
        points = itertools.count()

        def die_at_point(text: str) -> None:
            if next(points) == point:
                record_fault(Trigger.KILL, f"killed by SIGKILL {text}")
                pipe.send(trace)
                signal.raise_signal(signal.SIGKILL)

        with on_effect(die_at_point):
            trial.call(call, trace=trace)

    with trial.session.fork(make_call) as fork:
        trace: CallTrace | None = fork.receive()
    trial.session.storage.wait_until_idle(trial.session.directory)
    return trace


def note_missing_failpoints(context: CheckContext) -> None:
    """Count an operation on files as disturbed even if it writes without any failpoint, and note that in the report.

    A single ``unlink`` is such a write. On a server, a write without a failpoint means that Fencepost missed the
    statements, so there the operation still counts as undisturbed.
    """
    coverage = context.coverage
    killed_only_after_return = context.stats[KILLS] > 0 and not coverage.disturbed
    if killed_only_after_return and context.exploration.is_writer(context.part) and context.target.storage.kind is None:
        coverage.disturbed.add(context.part)
        coverage.limit = NO_FAILPOINT

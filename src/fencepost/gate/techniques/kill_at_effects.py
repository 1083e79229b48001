"""The part of ``kill`` that kills a process just before and just after each call of one of the ``EFFECTS``."""

import itertools
import signal
from collections.abc import Iterator
from multiprocessing.connection import Connection

from fencepost.findings.kinds import Trigger
from fencepost.findings.traces import CallTrace
from fencepost.gate.building_blocks.atomicity import start_trial
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.trial import Trial
from fencepost.gate.violations.faults import KilledAtEffect
from fencepost.gate.violations.timeline import FaultEvent
from fencepost.model.base import Call
from fencepost.model.explore import Scenario
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.storage.interception.failpoints import on_effect
from fencepost.storage.interception.tracing import record_fault


def killed_at_effects(context: CheckContext, scenario: Scenario) -> Iterator[Trial]:
    """Yield a trial for each such point of the scenario's call, in which its process has just been killed there."""
    if context.target.effects is None:
        return
    for point in itertools.count():
        trial = start_trial(context, scenario)
        trace = _kill_at(trial, scenario.call, point)
        if trace is None:
            return
        fault = KilledAtEffect(number=point // 2 + 1, is_after=point % 2 == 1)
        trial.check(FaultEvent(fault, Operation(scenario.call, INDETERMINATE, trace=trace)))
        yield trial


def _kill_at(trial: Trial, call: Call, point: int) -> CallTrace | None:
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

"""Opens a second handle between two calls, for a target whose ``open`` recovers unfinished jobs."""

from dataclasses import replace

from fencepost.gate.engine.clients import SECOND_CLIENT
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.trial import Trial
from fencepost.gate.stats import Stat
from fencepost.gate.violations.problems import AfterSecondOpen, WrongResult
from fencepost.model.base import WAIT
from fencepost.model.comparison import same_result

SECOND_OPEN = "second open"
OPENS = Stat("second opens", singular="second open")


def check_second_open(context: CheckContext) -> None:
    """Make the last call of each scenario on a new handle. The first one stays open, so the result must not change."""
    for scenario in sorted(context.exploration.scenarios, key=lambda scenario: len(scenario.prefix)):
        if any(call.function == WAIT for call in scenario.prefix):  # then a lease has expired, and may be recovered
            continue
        trial = Trial(context.session)
        for call in scenario.prefix:
            trial.call_and_check(call)
        operation = trial.call(scenario.call, SECOND_CLIENT)
        trial.record_unchecked(operation)
        context.stats[OPENS] += 1
        if not same_result(operation.result, scenario.result):
            problem = AfterSecondOpen(WrongResult(operation, expected=(scenario.result,)))
            raise replace(trial.violation(problem), history=None)  # the history lacks the last call

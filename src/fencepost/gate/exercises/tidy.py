"""Checks that a solution changes nothing but its handle and its storage, and leaves nothing running.

This is only for the exercises, whose contracts recommend it. Any other library may print, or keep a thread or a cache.
"""

from collections import Counter
from collections.abc import Hashable, Sequence

from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.exploration import operation_parts
from fencepost.gate.engine.trial import Trial
from fencepost.gate.exercises.problems import SideEffect
from fencepost.gate.exercises.surroundings import Surroundings
from fencepost.gate.results import SHORT
from fencepost.gate.stats import Stat
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Profile, Technique
from fencepost.gate.violations.violation import Listing, Violation

IMPORT = "import"
"""The part that checks the import. Every other part checks the calls of one operation. All check the first ``open``."""
CALLS_PER_OUTCOME = 12  # a side effect rarely depends on the state, and inspecting the surroundings is slow

CALLS = Stat("calls")


class Tidy(Technique):
    """Runs calls without faults, and checks the process for side effects after each: see ``Surroundings``."""

    name = "tidy"
    summary = "Checks the import and each call for side effects on the process, such as output or a leaked thread."
    profile = Profile(injects_faults=False)

    def parts(self, target: Target) -> Sequence[str]:
        return [IMPORT, *(part for part in operation_parts(target) if part != SHORT)]

    def run(self, context: CheckContext) -> None:
        if context.part == IMPORT:
            surroundings = Surroundings(context.scratch)
            context.import_code()
            _check_import(context, surroundings)
        else:
            context.import_code()  # import first, so that only the IMPORT part reports the import's side effects
            surroundings = Surroundings(context.scratch)

        with context.session as session:  # entering it calls ``open``
            _check_trial(context, Trial(session), "open()", surroundings)
            if context.part != IMPORT:
                _check_calls(context, surroundings)


def _check_calls(context: CheckContext, surroundings: Surroundings) -> None:
    tried: Counter[Hashable] = Counter()
    for scenario in context.exploration.scenarios_of(context.part):
        outcome = (scenario.outcome, scenario.changes_state)
        tried[outcome] += 1
        if tried[outcome] > CALLS_PER_OUTCOME:
            continue
        trial = Trial(context.session, scenario)
        trial.record_unchecked(trial.call(scenario.call))  # results are checked by the technique ``replay``
        context.session.clients.close()  # what belongs to an open handle is not a side effect
        _check_trial(context, trial, str(scenario.call), surroundings)


def _check_import(context: CheckContext, surroundings: Surroundings) -> None:
    if change := surroundings.find_change():
        code = f"import {context.target.name}"
        problem = SideEffect(code, change.description)
        raise Violation(problem, layout=Listing((code,)), is_mandatory=change.can_deceive_checks)


def _check_trial(context: CheckContext, trial: Trial, last_call: str, surroundings: Surroundings) -> None:
    if change := surroundings.find_change():
        violation = trial.violation(SideEffect(last_call, change.description))
        violation.is_mandatory = change.can_deceive_checks
        raise violation
    context.stats[CALLS] += 1

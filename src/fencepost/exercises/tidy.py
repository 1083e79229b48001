"""Checks that a solution changes nothing but its handle and its storage, and leaves nothing running.

This is only for the exercises, whose contracts ask for it. Any other library may print, or keep a thread or a cache.
"""

from collections import Counter
from collections.abc import Hashable, Sequence

from fencepost.engine.context import CheckContext
from fencepost.engine.exploration import SHORT, operation_parts
from fencepost.engine.trial import Trial
from fencepost.exercises.problems import SideEffect
from fencepost.exercises.surroundings import Surroundings
from fencepost.report.findings import writer_for
from fencepost.reproducer.lines import split_comment
from fencepost.stats import Stat
from fencepost.target.target import Target
from fencepost.techniques.base import Profile, Technique
from fencepost.violations import Listing, Violation

IMPORT = "import"
"""The part that checks the import. Every other part checks the calls of one operation. All check the first ``open``."""
CALLS_PER_OUTCOME = 12  # a side effect rarely depends on the state, and inspecting the surroundings is slow

CALLS = Stat("calls")


class Tidy(Technique):
    """Makes calls without faults, and after each looks for a change in the process: see ``Surroundings``."""

    name = "tidy"
    summary = "A call changes its handle and its storage."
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
            _check_trial(context, Trial(session), surroundings)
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
        _check_trial(context, trial, surroundings)


def _check_import(context: CheckContext, surroundings: Surroundings) -> None:
    if change := surroundings.find_change():
        code = f"import {context.target.name}"
        problem = SideEffect(code, change.description)
        raise Violation(problem, layout=Listing((code,)), is_mandatory=change.can_deceive_checks)


def _check_trial(context: CheckContext, trial: Trial, surroundings: Surroundings) -> None:
    if change := surroundings.find_change():
        last_line = writer_for(context.target).program(trial.steps)[-1]
        code, _result = split_comment(last_line)
        violation = trial.violation(SideEffect(code.strip(), change.description))
        violation.is_mandatory = change.can_deceive_checks
        raise violation
    context.stats[CALLS] += 1

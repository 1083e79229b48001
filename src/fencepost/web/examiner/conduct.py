"""Records what the requests of a job do without a race, for a comparison with its retests."""

from collections import Counter
from collections.abc import Hashable, Sequence
from dataclasses import replace

from fencepost.web.data.findings import Scenario
from fencepost.web.data.retests import Behavior, Conduct
from fencepost.web.data.units import FunctionName
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.changes import without_times
from fencepost.web.execution.testbed import RequestRun, Testbed
from fencepost.web.triage.baseline import words_of

REPEAT_DELAY_S = 10
"""How much later a run is repeated. Within one second, a duration or a signed token would look like a constant.

A much longer delay could let a one-time code expire.
"""


def note_conduct(conduct: Conduct, key: tuple[Scenario, str], testbed: Testbed, parts: Sequence[ActorPart]) -> None:
    """Add the serial orders of a scenario. They get a testbed of their own, so that they change no finding."""
    own = Testbed(testbed.seed, testbed.rows, testbed.declarations, compares_dates=False)
    with own.ignoring_obstacle(parts):
        orders = dict.fromkeys([tuple(parts), tuple(reversed(parts))])
        runs = [testbed.run(*order) for order in orders]
        repeats = [own.run(*(replace(part, delay_s=REPEAT_DELAY_S) for part in order)) for order in orders]
        for run, repeat in zip(runs, repeats, strict=True):
            own.learn(run, repeat)
            stacks = [action.request.stack for action in run.execution.actions if action.request]
            conduct.functions |= {FunctionName(site.path, site.function) for stack in stacks for site in stack}
            conduct.tables.update(run.observation.changed_tables)
        answers = (words_of(runs[0].results[0]), words_of(repeats[0].results[0]))
        conduct.behaviors[key] = Behavior([_outcome(replace(run, testbed=own)) for run in runs], answers)


def _outcome(run: RequestRun) -> Counter[Hashable]:
    effects = [name for result in run.results for name in result.effect_names]
    return Counter([tuple(run.outlines), *effects, *without_times(run.with_logs().changes).elements()])

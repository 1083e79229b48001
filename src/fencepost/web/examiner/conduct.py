"""Records what the requests of a job do without a race, for a comparison with its trials."""

import re
from collections import Counter
from collections.abc import Hashable, Sequence

from fencepost.web.data.findings import Scenario
from fencepost.web.data.trials import Behavior, Conduct
from fencepost.web.data.units import FunctionName, Words
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.changes import without_times
from fencepost.web.execution.testbed import RequestRun, Testbed
from fencepost.web.triage.baseline import words_of

_MAY_HOLD_TIME = re.compile(r"\d{9}|[\w-]{32}")
"""A Unix time or a signed token. Two runs have the same one if they happen to make it in the same second."""


def note_conduct(conduct: Conduct, key: tuple[Scenario, str], testbed: Testbed, parts: Sequence[ActorPart]) -> None:
    """Add the serial orders of a scenario. They get a testbed of their own, so that they change no finding."""
    own = Testbed(testbed.seed, testbed.rows, testbed.declarations)
    with own.ignoring_obstacle(parts):
        orders = dict.fromkeys([tuple(parts), tuple(reversed(parts))])
        runs = [testbed.run(*order) for order in orders]
        repeats = [own.run(*order) for order in orders]
        for run, repeat in zip(runs, repeats, strict=True):
            own.learn(run, repeat)
            stacks = [action.request.stack for action in run.execution.actions if action.request]
            conduct.functions |= {FunctionName(site.path, site.function) for stack in stacks for site in stack}
            conduct.tables.update(run.observation.changed_tables)
        conduct.behaviors[key] = Behavior(list(map(_outcome, repeats)), (_answer(runs[0]), _answer(repeats[0])))


def _outcome(run: RequestRun) -> Counter[Hashable]:
    effects = [name for result in run.results for name in result.effect_names]
    return Counter([tuple(run.outlines), *effects, *without_times(run.with_logs().changes).elements()])


def _answer(run: RequestRun) -> Words:
    return frozenset(word for word in words_of(run.results[0]) if not _MAY_HOLD_TIME.search(word))

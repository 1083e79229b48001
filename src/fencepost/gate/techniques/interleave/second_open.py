"""Opens a second handle while the first one is in use, in case ``open`` recovers unfinished jobs.

A job can be unfinished between two calls, such as ``claim`` and ``finish``. The baseline notices that recovery, and it
gets a check of its own. Or one call claims and finishes the job. Then no serial run shows it, but only a race.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace

from fencepost.findings.traces import FileAction, FileOperation
from fencepost.gate.diagnosis.impacts import SCHEMA
from fencepost.gate.diagnosis.traced_calls import TracedCall
from fencepost.gate.engine.clients import SECOND_CLIENT
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.engine.trial import Trial
from fencepost.gate.stats import Stat
from fencepost.gate.techniques.interleave.races import Race, Races
from fencepost.gate.violations.problems import AfterSecondOpen, WrongResult
from fencepost.model.base import WAIT
from fencepost.model.comparison import same_result
from fencepost.model.explore import Scenario
from fencepost.storage.files.trace import DATA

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


def races_with_open(context: CheckContext, candidates: Iterable[Races]) -> Iterator[Race]:
    """Yield the best pair of each scenario that writes, with a rival that has to open its handle first."""
    target = context.target
    # A model need not describe what ``open`` does. And after a known recovery, no order of the calls alone is correct.
    if not target.is_inferred or target.recovered_parts:
        return
    for races in candidates:
        if races.scenario.changes_state and _open_uses_data(context, races.scenario):
            yield from (replace(race, rival_opens=True) for race in races.pairs()[:1])


def _open_uses_data(context: CheckContext, scenario: Scenario) -> bool:
    """Return whether ``open`` does more than ``CREATE TABLE IF NOT EXISTS``. A mere read may look for work to redo."""
    with context.session.reuse.on_new_handles():
        call = TracedCall(Trial(context.session, scenario).call(scenario.call), actor=0)
    looks_for_storage = FileOperation(FileAction.STAT, DATA)  # even ``sqlite3.connect`` does that
    impacts = [step.impact for step in call.steps if step.in_open and step.access != looks_for_storage]
    return any(impact.is_unknown or (impact.reads | impact.writes) - {SCHEMA} for impact in impacts)

"""Kills a replay after each of its commits and effects, and lets the client try again."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from fencepost.backends.postgres.backend import AUTOMATIC_COMMIT
from fencepost.web.examination.actors import CRASHED, Part
from fencepost.web.examination.harm import Harm, harm_of_crash
from fencepost.web.examination.stage import Run, Stage
from fencepost.web.records import SESSION_TABLES
from fencepost.web.replay.messages import Effect, EffectKind
from fencepost.web.results import Exploration, Scenario, Symptom

LEASE_S = 3600
"""What a crashed request has reserved may be freed by a timeout. The client is patient enough to wait this long."""


@dataclass(frozen=True)
class HarmfulCrash:
    harm: Harm
    run: Run
    """The request that crashes, and its retry."""
    once: Run
    twice: Run


def explore_crashes(stage: Stage, part: Part, once: Run, twice: Run) -> tuple[list[HarmfulCrash], Exploration]:
    """``once`` and ``twice`` are serial runs of the request. Return the first crash for each symptom."""
    points = list(crash_points(once))
    found: dict[Symptom, HarmfulCrash] = {}
    for steps in points:
        if crash := _crash(stage, replace(part, crashes_after=steps), once, twice):
            found.setdefault(crash.harm.symptom, crash)
    return list(found.values()), Exploration(Scenario.CRASH, len(points))


def crash_points(run: Run) -> Iterator[int]:
    """Yield the numbers of steps after which something has happened for good, while more is still to come.

    In a loop, only the first round counts.
    """
    actions = run.execution.actions
    lasting: dict[int, object] = {}
    for statement in run.statements:
        if statement.has_committed_writes and {region.name for region in statement.effects.writes} - SESSION_TABLES:
            lasting.setdefault(int(statement.committed), statement.request.stack)
    for index, action in enumerate(actions):
        details = action.response.details if action.response else None
        if isinstance(details, Effect) and details.kind is not EffectKind.LOGIN:
            lasting[index] = details.stack
    seen = set()
    for index in sorted(lasting)[:-1]:
        request = actions[index].request
        place = (lasting[index], request.text.split()[:3] if request and request.text != AUTOMATIC_COMMIT else None)
        if repr(place) not in seen:
            seen.add(repr(place))
            yield index + 1


def _crash(stage: Stage, crashing: Part, once: Run, twice: Run) -> HarmfulCrash | None:
    retry = replace(crashing, crashes_after=None)
    crashed = stage.run(crashing)
    if crashed.outlines != [CRASHED]:
        return None
    retried = stage.run(crashing, retry)
    harm = harm_of_crash(crashed, retried, once, twice)
    if harm is None or not _is_refused(retried, once, twice):
        return HarmfulCrash(harm, retried, once, twice) if harm else None

    later = replace(retry, delay_s=LEASE_S)
    if stage.run(later).outlines == once.outlines:  # otherwise its credentials have expired by then
        retried = stage.run(crashing, later)
        harm = harm_of_crash(crashed, retried, once, twice)
    if harm is not None and retried.outlines[-1] not in twice.outlines:
        harm = replace(harm, symptom=Symptom.BROKEN)
    return HarmfulCrash(harm, retried, once, twice) if harm else None


def _is_refused(retried: Run, once: Run, twice: Run) -> bool:
    return retried.outlines[-1] != once.outlines[0] and retried.changes != twice.changes

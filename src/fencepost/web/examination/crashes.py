"""Kills a replay after each of its commits and effects, and lets the client try again."""

from collections.abc import Hashable, Iterator
from dataclasses import dataclass, replace

from fencepost.web.examination.actors import CACHED_FOR_GOOD, CRASHED, Part
from fencepost.web.examination.changes import inserted_tables
from fencepost.web.examination.harm import Harm, as_broken_by_crash, harm_of_crash, is_broken
from fencepost.web.examination.stage import Run, Stage
from fencepost.web.records import SESSION_TABLES
from fencepost.web.replay.messages import Effect, EffectKind
from fencepost.web.results import Exploration, Scenario

LEASE_S = 3600
"""What a crashed request has reserved may be freed by a timeout. The client is patient enough to wait this long."""


@dataclass(frozen=True)
class HarmfulCrash:
    harm: Harm
    run: Run
    """The request that crashes, and its retry."""
    once: Run
    twice: Run
    parts: tuple[Part, Part]
    """Those of ``run``."""


def explore_crashes(stage: Stage, part: Part, once: Run, twice: Run) -> tuple[list[HarmfulCrash], Exploration]:
    """``once`` and ``twice`` are serial runs of the request. Return the first crash for each symptom."""
    crashes = 0
    found: dict[Hashable, HarmfulCrash] = {}
    with stage.surviving_obstacle([part]):
        for steps in crash_points(once):
            crashing = replace(part, crashes_after=steps)
            crashed = stage.run(crashing)
            if crashed.outlines != [CRASHED]:
                continue
            if crash := _retry(crashing, crashed, once, twice):
                found.setdefault((crash.harm.symptom, crash.harm.is_cosmetic), crash)
            crashes += 1
    return list(found.values()), Exploration(Scenario.CRASH, crashes, is_complete=not stage.obstacles)


def crash_points(run: Run) -> Iterator[int]:
    """Yield the numbers of steps after which something has happened for good, while more is still to come.

    In a loop, only the first round counts.
    """
    lasting: dict[int, Hashable] = {}
    for statement in run.statements:
        tables = statement.effects.written_tables - SESSION_TABLES
        if tables and statement.has_committed_writes:
            lasting.setdefault(int(statement.committed), (statement.request.stack, tables))
    has_cache_lock = False
    for index, action in enumerate(run.execution.actions):
        details = action.response.details if action.response else None
        is_effect = isinstance(details, Effect) and details.kind is not EffectKind.LOGIN
        if is_effect or CACHED_FOR_GOOD in action.marks:
            lasting[index] = action.request
            has_cache_lock |= not is_effect
    indexes = sorted(lasting) if has_cache_lock else sorted(lasting)[:-1]  # such a lock is still to be released
    seen = set()
    for index in indexes:
        if lasting[index] not in seen:
            seen.add(lasting[index])
            yield index + 1


def _retry(crashing: Part, crashed: Run, once: Run, twice: Run) -> HarmfulCrash | None:
    stage = crashed.stage
    # If all or none of the rows are stored, only the session can make the retry differ, and that does not last.
    is_halfway = crashed.changes and crashed.changes != once.changes
    may_break = is_halfway or any(CACHED_FOR_GOOD in action.marks for action in crashed.execution.actions)
    # A login has only used up its code, and the user starts over.
    is_failed_login = once.results[0].logins and crashed.changes and not inserted_tables(crashed.changes)

    def harm_of(retried: Run) -> Harm | None:
        if is_failed_login and not retried.results[-1].is_server_error:
            return None
        harm = harm_of_crash(crashed, retried, once, twice)
        return as_broken_by_crash(harm, crashed, once) if may_break and is_broken(retried, [twice]) else harm

    retry = replace(crashing, crashes_after=None)
    retried = stage.run(crashing, retry)
    if harm_of(retried) is None:
        return None
    stage.learn(retried, stage.run(crashing, retry))  # a branch that only a retry takes may have random values

    if retried.outlines[-1] != once.outlines[0]:
        later = replace(retry, delay_s=LEASE_S)
        if stage.run(later).outlines == once.outlines:  # otherwise its credentials have expired by then
            retry = later
            retried = stage.run(crashing, retry)
    harm = harm_of(retried)
    return HarmfulCrash(harm, retried, once, twice, (crashing, retry)) if harm else None

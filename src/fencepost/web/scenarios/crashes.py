"""Kills a replay after each of its commits and effects, and lets the client or the queue try again."""

from collections.abc import Container, Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Self

from fencepost.web.data.findings import Scenario
from fencepost.web.data.recordings import SESSION_TABLES
from fencepost.web.data.results import Exploration
from fencepost.web.data.rules import Rule
from fencepost.web.data.units import Retry
from fencepost.web.execution.actors import CACHED_FOR_GOOD, CRASHED, ActorPart
from fencepost.web.execution.testbed import RequestRun, Testbed
from fencepost.web.replay.messages import Effect, EffectKind
from fencepost.web.scenarios.followers import Followers, Incident
from fencepost.web.triage.crashes import CrashRuns, judge_crash
from fencepost.web.triage.harm import Harm

LEASE_S = 3600
"""How long a client waits for its retry. What a crashed request has reserved may be freed by a timeout."""


@dataclass(frozen=True)
class HarmfulCrash:
    """A crash that does harm, with the runs that show it."""

    harm: Harm
    run: RequestRun
    """The request that crashes, and its retry."""
    once: RequestRun
    twice: RequestRun
    parts: tuple[ActorPart, ActorPart]
    """The actors of ``run``, without a follower."""
    reference: RequestRun | None = None
    """The request without a crash and then a follower, if that follower fails as the third actor of ``run``."""
    complaint: str = ""
    """What the invariant did that is broken, if any."""

    @property
    def incident(self) -> Incident:
        correct = correct_after_crash(ActorPart(self.parts[0].replayer))
        return Incident(self.harm, self.run.testbed, self.parts, (), correct)

    def with_final_rank(self) -> Self:
        harm = self.harm.as_configured(self.run.testbed.declarations)
        if self.parts[0].replayer.recording.is_arrangement:
            harm = harm.lowered(Rule.ARRANGEMENT)
        return replace(self, harm=harm)


def explore_crashes(
    testbed: Testbed, part: ActorPart, once: RequestRun, twice: RequestRun, budget: int, followers: Followers
) -> tuple[list[HarmfulCrash], Exploration]:
    """Return the first crash for each cause. ``once`` and ``twice`` are serial runs of the request."""
    crashes = 0
    found: dict[Hashable, HarmfulCrash] = {}
    points = list(crash_points(once, part.replayer.recording.delivery.retry))
    with testbed.surviving_obstacle([part]):
        for steps in _spread(points, budget):
            crashing = replace(part, crashes_after=steps)
            crashed = testbed.run(crashing)
            if crashed.outlines != [CRASHED]:
                continue
            crash = _retry(crashing, crashed, once, twice, known=found)
            if isinstance(crash, Rule):
                testbed.dismissals[crash] += 1
            elif crash is not None:
                found.setdefault(crash.harm.cause, crash)
            crashes += 1
    is_complete = len(points) <= budget and not testbed.obstacles
    harmful = [_with_followers(crash, followers).with_final_rank() for crash in found.values()]
    return harmful, Exploration(Scenario.CRASH, crashes, is_complete)


def crash_points(run: RequestRun, retry: Retry) -> Iterator[int]:
    """Yield the numbers of steps after which something has happened for good, while more is still to come.

    If a task is acknowledged after it has run, that is always still to come. A loop gets its first and last round.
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
    includes_last = has_cache_lock or retry is Retry.AFTER_KILL  # such a lock is still to be released
    indexes = sorted(lasting) if includes_last else sorted(lasting)[:-1]
    first_rounds = {lasting[index]: index for index in reversed(indexes)}
    last_rounds = {lasting[index]: index for index in indexes}
    for index in sorted({*first_rounds.values(), *last_rounds.values()}):
        yield index + 1


def correct_after_crash(part: ActorPart) -> list[list[ActorPart]]:
    """Return the serial runs whose outcome a crash and its retry may have."""
    return [[part]] if part.replayer.recording.delivery.retry.is_automatic else [[part], [part, part]]


def _spread(points: Sequence[int], count: int) -> Sequence[int]:
    """Choose at most so many, at even distances. The last one is among them, since it leaves the most behind."""
    if len(points) <= count:
        return points
    return [points[number * len(points) // count - 1] for number in range(1, count + 1)]


def _retry(
    crashing: ActorPart, crashed: RequestRun, once: RequestRun, twice: RequestRun, known: Container[Hashable]
) -> HarmfulCrash | Rule | None:
    """Return None if the retry leaves a correct outcome, or a harm whose cause is known already."""
    testbed = crashed.testbed
    retry = replace(crashing, crashes_after=None)
    recording = crashing.replayer.recording
    retried = testbed.run(crashing, retry, may_resume=True)
    runs = CrashRuns(recording=recording, once=once, twice=twice, crashed=crashed, retried=retried)
    judgment = judge_crash(runs)
    if not isinstance(judgment, Harm):
        return judgment
    if judgment.cause in known:
        return None
    # A branch that only a retry takes may have random values.
    testbed.learn(runs.retried, testbed.run_anew(crashing, retry))

    if runs.retried.outlines[-1] != once.outlines[0]:
        later = replace(retry, delay_s=LEASE_S)
        if testbed.run(later).outlines == once.outlines:  # otherwise its credentials have expired by then
            retry = later
            runs = replace(runs, retried=testbed.run(crashing, retry, may_resume=True))
    judgment = judge_crash(runs)
    if not isinstance(judgment, Harm):
        return judgment
    complaint = {**runs.retried.violations, **crashed.violations}.get(judgment.invariant, "")
    return HarmfulCrash(judgment, runs.retried, once, twice, (crashing, retry), complaint=complaint)


def _with_followers(crash: HarmfulCrash, followers: Followers) -> HarmfulCrash:
    if crash.harm.is_excused:
        return crash
    judgment = followers.judge(crash.incident)
    if isinstance(judgment, Harm):
        return replace(crash, harm=judgment)
    return replace(crash, harm=judgment.harm, run=judgment.run, reference=judgment.reference)

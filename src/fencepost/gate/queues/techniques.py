"""The techniques for a queue. A default run must suit a pull request, so the rarer faults need a higher effort."""

import math
from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial
from itertools import islice

from fencepost.base.errors import Unsupported
from fencepost.gate.building_blocks.atomicity import FIRST_OPEN
from fencepost.gate.building_blocks.random_programs import run_random_programs
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.queues.breaches import collecting_breaches
from fencepost.gate.queues.races import QueueRaces
from fencepost.gate.queues.situations import roles_with_work
from fencepost.gate.queues.stories import Stories
from fencepost.gate.queues.survey import Survey
from fencepost.gate.stats import TOTAL
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Technique, Untried
from fencepost.gate.techniques.clock.technique import Clock
from fencepost.gate.techniques.crowd.technique import Crowd
from fencepost.gate.techniques.forks.technique import Forks
from fencepost.gate.techniques.kill import Kill, note_missing_failpoints
from fencepost.gate.techniques.power_cut.technique import PowerLoss
from fencepost.gate.techniques.programs import Programs
from fencepost.gate.techniques.replay import Replay
from fencepost.gate.techniques.threads import Threads
from fencepost.gate.techniques.versions.technique import Versions
from fencepost.model.queue_guarantees import Role

FULL_EFFORT = 2
PROGRAMS = 24
KILLED_SCENARIOS: dict[str, int] = {Role.SWEEP: 4, Role.CLAIM: 3}
"""These roles do different work in different situations. For any other, a timely and a late call are killed."""


def for_queue(techniques: Iterable[Technique], survey: Survey) -> list[Technique]:
    """Return the techniques of a queue, given those of any other model."""
    chosen: list[Technique] = [Stories(survey), QueueRaces(), _KillOfEachRole(), _FewPrograms(), PowerLoss()]
    # The stories replace the replay. A crowd runs in real time, in which a judge cannot tell whether a lease lasts.
    left_out = {technique.name for technique in chosen} | {Replay.name, Crowd.name, Clock.name}
    for technique in techniques:
        if technique.name in (Threads.name, Forks.name):  # the check file has asked for them
            chosen.append(technique)
        elif technique.name == Versions.name:
            chosen.append(Untried(technique, "it cannot check QueueGuarantees"))
        elif technique.name not in left_out:
            chosen.append(_AtFullEffort(technique))
    return chosen


class _KillOfEachRole(Kill):
    def parts(self, target: Target) -> Sequence[str]:
        return [part for part in super().parts(target) if part in (*roles_with_work(target), FIRST_OPEN)]

    def run(self, context: CheckContext) -> None:
        if context.part == FIRST_OPEN:
            super().run(context)
            return
        scenarios = sorted(context.exploration.scenarios_of(context.part), key=lambda scenario: len(scenario.prefix))
        context.stats[TOTAL] += len(scenarios)
        limit = math.ceil(KILLED_SCENARIOS.get(context.part, 2) * max(1, context.effort))
        with context.session, collecting_breaches(context) as breaches:
            for scenario in islice(filter(context.set_up, scenarios), limit):
                breaches.run(partial(self.run_scenario, context, scenario))
        note_missing_failpoints(context)


class _FewPrograms(Programs):
    def parts(self, target: Target) -> Sequence[str]:
        return super().parts(target)[:1]

    def run(self, context: CheckContext) -> None:
        run_random_programs(context, context.session, PROGRAMS)


class _AtFullEffort(Technique):
    """Another technique, which is skipped below ``FULL_EFFORT``. The verdict then names it."""

    def __init__(self, technique: Technique) -> None:
        self.name = technique.name
        self.summary = technique.summary
        self.profile = replace(technique.profile, runs_in_chaos=False)  # that command has no effort
        self._technique = technique

    def parts(self, target: Target) -> Sequence[str]:
        return self._technique.parts(target)

    def run(self, context: CheckContext) -> None:
        if context.effort < FULL_EFFORT:
            raise Unsupported(f"for a queue, it runs from --effort {FULL_EFFORT} on")
        self._technique.run(context)

"""The techniques for a queue. A default run must suit a pull request, so the rarer faults need a higher effort."""

from collections.abc import Iterable, Sequence

from fencepost.base.errors import Unsupported
from fencepost.gate.building_blocks.random_programs import run_random_programs
from fencepost.gate.engine.context import CheckContext
from fencepost.gate.queues.races import QueueRaces
from fencepost.gate.queues.stories import Stories
from fencepost.gate.queues.survey import Survey
from fencepost.gate.results import SHORT
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Technique, Untried
from fencepost.gate.techniques.clock.technique import Clock
from fencepost.gate.techniques.crowd.technique import Crowd
from fencepost.gate.techniques.forks.technique import Forks
from fencepost.gate.techniques.kill import Kill
from fencepost.gate.techniques.power_cut.technique import PowerLoss
from fencepost.gate.techniques.programs import Programs
from fencepost.gate.techniques.replay import Replay
from fencepost.gate.techniques.threads import Threads
from fencepost.gate.techniques.versions.technique import Versions

FULL_EFFORT = 2
PROGRAMS = 24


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
        return [part for part in super().parts(target) if part != SHORT]  # the others are hardly longer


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
        self.profile = technique.profile
        self._technique = technique

    def parts(self, target: Target) -> Sequence[str]:
        return self._technique.parts(target)

    def run(self, context: CheckContext) -> None:
        if context.effort < FULL_EFFORT:
            raise Unsupported(f"for a queue, it runs from --effort {FULL_EFFORT} on")
        self._technique.run(context)

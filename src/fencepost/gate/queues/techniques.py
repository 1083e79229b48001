"""The techniques for a queue. A default run must suit a pull request, so the rarer faults need a higher effort."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from fencepost.base.errors import Unsupported
from fencepost.gate.building_blocks.random_programs import run_random_programs
from fencepost.gate.engine.context import CheckContext, CheckCoverage
from fencepost.gate.queues.kills import QueueKills
from fencepost.gate.queues.power_loss import QueuePowerLoss
from fencepost.gate.queues.races import QueueRaces
from fencepost.gate.queues.sequential import Sequential, SequentialWithValue
from fencepost.gate.queues.situations import QueueExploration
from fencepost.gate.queues.survey import Survey
from fencepost.gate.queues.unrepeated import Unrepeated
from fencepost.gate.target.target import Target
from fencepost.gate.techniques.base import Technique, Untried
from fencepost.gate.techniques.clock.technique import Clock
from fencepost.gate.techniques.crowd.technique import Crowd
from fencepost.gate.techniques.forks.technique import Forks
from fencepost.gate.techniques.programs import Programs
from fencepost.gate.techniques.replay import Replay
from fencepost.gate.techniques.threads import Threads
from fencepost.gate.techniques.versions.technique import Versions
from fencepost.gate.violations.violation import Violation

FULL_EFFORT = 2
PROGRAMS = 12


def for_value(survey: Survey, usual: Survey, exploration: QueueExploration) -> list[Technique]:
    """Return the techniques for other values than the usual ones."""
    races = [] if survey.is_combination else [QueueRaces(exploration)]
    return [SequentialWithValue(survey, usual), *races]


def for_queue(techniques: Iterable[Technique], survey: Survey, exploration: QueueExploration) -> list[Technique]:
    """Return the techniques of a queue, given those of any other model."""
    chosen = [Sequential(survey), QueueRaces(exploration), QueueKills(exploration), _FewPrograms(), QueuePowerLoss()]
    # The search replaces the replay. A crowd runs in real time, in which a judge cannot tell whether a lease lasts.
    left_out = {technique.name for technique in chosen} | {Replay.name, Crowd.name, Clock.name}
    for technique in techniques:
        if technique.name in (Threads.name, Forks.name):  # the check file has asked for them
            chosen.append(technique)
        elif technique.name == Versions.name:
            chosen.append(Untried(technique, "it cannot check QueueGuarantees"))
        elif technique.name not in left_out:
            chosen.append(_AtFullEffort(technique))
    return chosen


class _FewPrograms(Programs):
    """Random sequences are longer than those of the search, and follow no guess about which states are alike."""

    def parts(self, target: Target) -> Sequence[str]:
        return super().parts(target)[:1]

    def run(self, context: CheckContext) -> None:
        _run_until_repeated(context, lambda context: run_random_programs(context, context.session, PROGRAMS))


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
        _run_until_repeated(context, self._technique.run)


def _run_until_repeated(context: CheckContext, run: Callable[[CheckContext], None]) -> None:
    """Run a check. If it breaks a guarantee, it must do so again with a new storage, new snapshots and new handles."""
    choices = context.random.getstate()
    try:
        run(context)
    except Violation as violation:
        if violation.guarantee is None:
            raise
        seen = Unrepeated.of(violation)
    else:
        return
    context.random.setstate(choices)
    context.current_session = None
    context.coverage = CheckCoverage()
    run(context)
    raise seen.error()

"""Starts a task at the moment at which a request enqueues it, as an idle worker does.

The task then races the rest of the request. It cannot start any earlier, so there is only one correct order, and two
schedules are enough: the task runs from start to end, or it reads, lets the request finish, and then writes. If the
request has committed all of its writes by then, there is nothing to try.

The task runs in a fork of the request's checkpoint, with the arguments that the request has passed in the same
execution.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from fencepost.base.call_sites import CallStack
from fencepost.findings.kinds import Symptom
from fencepost.races.statements import Statement
from fencepost.schedules.executions import Schedule
from fencepost.web.data.findings import Scenario
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.data.recordings import SESSION_TABLES
from fencepost.web.data.rules import Evidence, Rule
from fencepost.web.data.units import Ending, Reason
from fencepost.web.execution.actors import ActorPart
from fencepost.web.execution.names import is_time_of_last_use
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.replay.messages import Effect, QueuedTask
from fencepost.web.scenarios.races import HarmfulRace
from fencepost.web.triage.baseline import SerialBaseline, UsualAnswer
from fencepost.web.triage.harm import Harm, Judgment, Proof, writes_of
from fencepost.web.triage.races import judge_race


@dataclass(frozen=True)
class EarlyTask:
    """A task that a request enqueues before its last commit."""

    queued: QueuedTask
    stack: CallStack
    """The lines that enqueue it."""
    steps: int
    """How many steps the request has taken once it has enqueued the task."""


@dataclass(frozen=True)
class EarlyStart:
    """The result of starting one task early: the number of schedules, and the worst harm if there is any."""

    schedules: int
    race: HarmfulRace | None = None


def early_tasks(once: RequestRun) -> list[EarlyTask]:
    """Return the first task of each name, if the request enqueues it before its last commit."""
    found: dict[str, EarlyTask] = {}
    for index, action in enumerate(once.execution.actions):
        effect = action.response.details if action.response else None
        if isinstance(effect, Effect) and effect.task is not None:
            found.setdefault(effect.task.name, EarlyTask(effect.task, effect.stack, index + 1))
    return [task for task in found.values() if unseen_writes(task, once)]


def unseen_writes(task: EarlyTask, run: RequestRun) -> list[Statement]:
    """Return the writes that the request commits only after it has enqueued the task."""
    writes = [each for each in run.statements if each.actor == 0 and each.has_changed_rows]
    return [each for each in writes if each.committed >= task.steps and each.effects.written_tables - SESSION_TABLES]


def start_early(part: ActorPart, once: RequestRun, task: EarlyTask) -> EarlyStart:
    """Race a task against the rest of its request.

    Raise ``NotExamined`` if the task does not even work after the request.
    """
    testbed = once.testbed
    parts = (part, replace(part, task=task.queued))
    serial = testbed.run(*parts)
    outcome = serial.results[1].response
    if outcome is None or outcome.ending is not Ending.ACCEPTED:
        raise NotExamined("fails even if it starts after the request" + (f" ({outcome.error})" if outcome else ""))
    testbed.learn(serial, testbed.run_anew(*parts))
    answers = [UsualAnswer(outline) for outline in serial.outlines]
    baseline = SerialBaseline(parts, [once, testbed.run(parts[1])], [serial, serial], answers)

    schedules = 0
    notes = []
    for schedule, run in _runs(parts, once, task):
        schedules += 1
        if _judge(run, baseline, task) is None:
            continue
        again = testbed.run_anew(*parts, schedule=schedule)
        testbed.learn(run, again)
        judgment, repeated = (_judge(each, baseline, task) for each in (run, again))
        if not isinstance(judgment, Harm):
            testbed.dismissals[judgment or Rule.INCIDENTAL] += 1
            continue
        harm = judgment if isinstance(repeated, Harm) else replace(judgment, rule=Rule.UNCONFIRMED)
        race = HarmfulRace(harm, run, baseline).with_final_rank()
        if harm.is_error:
            return EarlyStart(schedules, race)
        notes.append(race)
    return EarlyStart(schedules, next(iter(notes), None))


def _runs(parts: tuple[ActorPart, ...], once: RequestRun, task: EarlyTask) -> Iterator[tuple[Schedule, RequestRun]]:
    until_enqueued = (0,) * task.steps
    schedule = (*until_enqueued, 1)
    at_once = once.testbed.run(*parts, schedule=schedule)
    yield schedule, at_once
    first_write = next((each for each in at_once.statements if each.actor == 1 and each.effects.writes), None)
    if first_write is not None:
        reads = sum(action.actor == 1 for action in at_once.execution.actions[: first_write.began])
        schedule = (*until_enqueued, *(1,) * reads, 0)
        yield schedule, once.testbed.run(*parts, schedule=schedule)


def _judge(run: RequestRun, baseline: SerialBaseline, task: EarlyTask) -> Judgment | None:
    """Judge an early start, or return None if its outcome is correct.

    Nobody sends a task again that has refused or has found nothing to do, so its work is lost.
    """
    serial = baseline.serial[0]
    if run.results == serial.results and run.changes == serial.changes and not run.violations:
        return None
    outcome = run.results[1].response
    if outcome is not None and outcome.reason is Reason.POSTPONED:
        has_left_traces = any(each.has_changed_rows for each in writes_of(run, 1)) or run.results[1].effects
        return Harm(Symptom.HALF_DONE, task.queued.name) if has_left_traces else Rule.CLEAN_REFUSAL
    if outcome is not None and outcome.error:
        return Harm(Symptom.SERVER_ERROR, task.queued.name, is_exception=True).shown_by(Proof(Evidence.FAILED_REQUEST))
    judgment = judge_race(run, baseline, Scenario.EARLY_START)
    if isinstance(judgment, Harm) and judgment.rule is Rule.NO_EVIDENCE and _lacks_work(judgment):
        return judgment.shown_by(Proof(Evidence.LOST_DATA))
    return judgment


def _lacks_work(harm: Harm) -> bool:
    return harm.symptom is Symptom.EFFECT_LOST or not all(map(is_time_of_last_use, harm.missing))

"""Condenses the history of a run into the timeline of a diagnostic.

A history has hundreds of records, most of them from idle workers that poll. The timeline keeps the faults, the jobs,
and the statements around the fault and before each start of the affected job.
"""

import itertools
import signal
from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from fencepost.base.text import counted
from fencepost.deployment.protocol import WorkerFailpointKind
from fencepost.findings.diagnostics import Entry, Location, Role
from fencepost.findings.sql_text import shown
from fencepost.gate.workers.history import CONTEXT_STATEMENTS, History, innermost
from fencepost.gate.workers.messages import describe_exit
from fencepost.gate.workers.records import (
    CameDue,
    Disconnected,
    Enqueued,
    Exited,
    OrphansKilled,
    Overwrote,
    ProcessKilled,
    Producing,
    Prolonged,
    Record,
    Signaled,
    Started,
    ThreadDied,
)

STATEMENT_WIDTH = 120
MAX_STARTS = 3  # of a job that is duplicated without any fault, which may never end

SIGNAL_TEXTS = {signal.SIGKILL: "killed by SIGKILL", signal.SIGSTOP: "paused by SIGSTOP"}
FAULT_TEXTS: dict[type[Record], str] = {
    OrphansKilled: "its child processes are killed",
    ProcessKilled: "only the job's process is killed by SIGKILL",
    Disconnected: "the response is lost",
    Prolonged: "the job takes long",
}


class Timeline(NamedTuple):
    """The columns and the rows of a timeline. A worker without any entry has no column."""

    actors: list[str]
    entries: list[Entry]


def timeline_with_fault(history: History, jobs: Sequence[str], job: str | None, struck: int | None) -> Timeline:
    """Return the timeline of a run with a fault at the step at position ``struck``. ``job`` is the affected job."""
    victim = history.workers[0]
    shown = _steps_to_show(history, jobs, job, struck)
    writer = _Writer(history, jobs)
    fault = history.position_of_fault()
    omitted = 0  # counted only up to the fault: later, the number depends on how long the worker polls
    for position, record in enumerate(history.records):
        if omitted and (position in shown or position == fault):
            writer.add(Role.NOTE, f"{counted(omitted, 'statement')} omitted", victim)
            omitted = 0
        if position in shown:
            writer.add_step(position)
        elif isinstance(record, Enqueued):
            if job in (None, record.job):  # any other job only shows whether the worker has stalled
                writer.add_arrival([record.job])
        elif position not in history.steps:
            writer.add_action(record)
        elif position < fault and history.steps[position].is_statement:
            omitted += 1
    return writer.timeline()


def _steps_to_show(history: History, jobs: Sequence[str], job: str | None, struck: int | None) -> set[int]:
    key_steps = history.starts_of(job)
    if struck is not None:
        key_steps.append(struck)
        if history.steps[struck].kind is WorkerFailpointKind.JOB_DONE:
            key_steps += [start for start in history.starts_of(history.steps[struck].subject) if start < struck]
    shown = {*key_steps, *history.statements_after_fault(), *_failures_and_reactions(history)}
    if (overwrite := history.overwriting_statement()) is not None:
        shown.add(overwrite)
        for position, step in history.steps.items():
            if position > overwrite and (step.kind, step.subject) == (WorkerFailpointKind.JOB_DONE, job):
                shown.update(history.statements_after(position)[:1])  # the acknowledgment that comes too late
    shown.update(statement for position in key_steps for statement in history.statements_before(position))
    shown.update(
        position
        for position, step in history.steps.items()
        if step.kind is WorkerFailpointKind.JOB_DONE and step.subject in jobs
    )
    return shown


def timeline_with_failures(history: History, jobs: Sequence[str]) -> Timeline:
    """Return the timeline of a run in which a job raises, and nothing else is injected."""
    shown = _failures_and_reactions(history)
    shown.update(position for position, step in history.steps.items() if step.kind is WorkerFailpointKind.JOB_DONE)
    writer = _Writer(history, jobs)
    failures = history.failures()
    end = failures[MAX_STARTS] if failures[MAX_STARTS:] else len(history.records)
    for position, record in enumerate(history.records[:end]):
        if position in shown:
            writer.add_step(position)
        elif position not in history.steps:
            writer.add_action(record)
    if omitted := len(failures[MAX_STARTS:]):
        writer.add_remark(f"{counted(omitted, 'more attempt')} omitted")
    return writer.timeline()


def timeline_with_producers(history: History, jobs: Sequence[str]) -> Timeline:
    """Return the timeline of a run in which a producer is paused."""
    shown = _steps_around_producers(history)
    writer = _Writer(history, jobs)
    for position, record in enumerate(history.records):
        if position in shown:
            writer.add_step(position)
        elif isinstance(record, Producing):
            values = history.values.get(record.job)
            writer.add(Role.CALL, f"put({record.job!r}{f', {values}' if values else ''})", record.worker)
        elif isinstance(record, Exited) and record.worker in history.producers:
            writer.add(Role.RESULT, "fails" if record.status else "returns", record.worker)
        elif position not in history.steps:
            writer.add_action(record)
    return writer.timeline()


def _steps_around_producers(history: History) -> set[int]:
    steps = history.steps
    shown = {position for position, step in steps.items() if step.worker in history.producers}
    shown.update(position for position, step in steps.items() if step.kind is WorkerFailpointKind.JOB_DONE)
    for job in history.producers.values():
        for start in history.starts_of(job)[:MAX_STARTS]:
            shown.add(start)
            shown.update(itertools.dropwhile(lambda other: steps[other].is_commit, history.statements_before(start)))
            shown.update(history.statements_after(start)[:1])  # this moves any cursor
    if len(history.producers) == 1:  # the worker has acted on half a job
        shown.update(history.reactions_to_producers())
    return shown


def _failures_and_reactions(history: History) -> set[int]:
    failures = history.failures()[:MAX_STARTS]
    return {*failures, *(statement for failure in failures for statement in history.statements_after(failure))}


def timeline_without_fault(
    history: History, jobs: Sequence[str], job: str | None, *, setting: str, stuck: int | None = None
) -> Timeline:
    """Return the timeline of one job, and the last steps of the worker ``stuck``, which has crashed or only waits.

    ``setting`` says how the workers have started, if that is of interest.
    """
    shown = {position for position, step in history.steps.items() if not step.is_statement and step.subject == job}
    starts = history.starts_of(job)
    if later_starts := starts[MAX_STARTS:]:
        shown = {position for position in shown if position < later_starts[0]}
    shown.update(statement for start in starts[:MAX_STARTS] for statement in history.statements_before(start))
    shown.update([position for position, step in history.steps.items() if step.worker == stuck][-CONTEXT_STATEMENTS:])

    writer = _Writer(history, jobs)
    if setting:
        writer.add_remark(setting)
    for position, record in enumerate(history.records):
        if position in shown:
            writer.add_step(position)
        elif isinstance(record, Exited | CameDue):
            writer.add_action(record)
    return writer.timeline()


def with_values(history: History, jobs: Sequence[str]) -> str:
    """Return the values of the first job, and how many jobs share them, as the end of "... are enqueued"."""
    labels = [history.values.get(job, "") for job in jobs]
    if not (labels and labels[0]):
        return ""
    count = labels.count(labels[0])
    return f" with {labels[0]}" if count == len(jobs) else f", {count} of them with {labels[0]}"


class _Writer:
    """Turns records into entries."""

    def __init__(self, history: History, jobs: Sequence[str]) -> None:
        self._entries: list[Entry] = []  # until the columns are known, an actor is a ``Record.worker``
        self._history = history
        self._started_jobs: set[tuple[int, str]] = set()  # the starts that are shown, by worker and job
        self.add_arrival(jobs)

    def timeline(self) -> Timeline:
        actors = {entry.actor for entry in self._entries}
        workers = [worker for worker in self._history.actors if worker in actors]
        entries = [
            entry if entry.actor is None else replace(entry, actor=workers.index(entry.actor))
            for entry in self._entries
        ]
        return Timeline([self._history.name_of(worker) for worker in workers], entries)

    def add(self, role: Role, text: str, worker: int, location: Location | None = None) -> None:
        self._entries.append(Entry(role, text, worker, location))

    def add_remark(self, text: str) -> None:
        self._entries.append(Entry(Role.NOTE, text))

    def add_arrival(self, jobs: Sequence[str]) -> None:
        values = with_values(self._history, jobs)
        match jobs:
            case [job]:
                self.add_remark(f"job {job!r} is enqueued{values}")
            case [first, *between, last]:
                self.add_remark(f"jobs {first!r} {'to' if between else 'and'} {last!r} are enqueued{values}")

    def add_step(self, position: int) -> None:
        step = self._history.steps[position]
        location = self._history.location_at(position)
        if step.is_statement:
            text = shown(step.subject, STATEMENT_WIDTH)
            self.add(Role.ACCESS, text, step.worker, location)
        elif step.kind is WorkerFailpointKind.JOB_START:
            self._started_jobs.add((step.worker, step.subject))
            self.add(Role.CALL, f"starts job {step.subject!r}", step.worker, location)
        elif step.kind is WorkerFailpointKind.JOB_FAILED:
            self.add(Role.FAULT, f"job {step.subject!r} raises ConnectionError", step.worker)
        elif (step.worker, step.subject) in self._started_jobs:
            self.add(Role.RESULT, f"completes job {step.subject!r}", step.worker)
        else:
            self.add(Role.CALL, f"runs job {step.subject!r}", step.worker, location)

    def add_action(self, record: Record) -> None:
        """Add a record that is not a step, if it is of interest."""
        history = self._history
        match record:
            case Started(worker, delay_s) if worker != history.workers[0]:
                when = f"{delay_s:g} s later" if delay_s else "immediately"
                self.add_remark(f"{history.name_of(worker)} starts {when}")
            case CameDue():
                self.add_remark("the delay has passed")
            case Signaled(worker, signal.SIGCONT):
                self.add(Role.NOTE, "resumes", worker)
            case Signaled(worker, number):
                self.add(Role.FAULT, SIGNAL_TEXTS.get(number, f"receives {number.name}"), worker)
            case OrphansKilled(worker) | ProcessKilled(worker) | Disconnected(worker) | Prolonged(worker):
                self.add(Role.FAULT, FAULT_TEXTS[type(record)], worker)
            case Overwrote(worker, job):
                self.add(Role.NOTE, f"the stored state of job {job!r} has changed", worker)
            case ThreadDied(worker, error_type, stack):
                self.add(Role.CALL, f"a thread dies of {error_type}", worker, innermost(stack))
            case Exited(worker, status) if self._is_notable(record):
                self.add(Role.CALL, describe_exit(status), worker, history.location_of_crash(worker))
            case _:
                pass

    def _is_notable(self, record: Exited) -> bool:
        """Leave out an exit that the fault implies, and that of a worker that has just run out of jobs."""
        if self._history.was_killed(record.worker):
            return False
        return record.status != 0 or self._history.had_fault(record.worker)

"""The checks of the other offered values.

Each check takes seconds, so a value gets faults mainly where it changes what the worker does: at the statements that
the worker sends only for such jobs, or that write only then, as those of a scheduler.
"""

from collections.abc import Mapping
from typing import NamedTuple

from fencepost.gate.workers.baseline import BaselineFailpoint, Code, WorkerBaseline
from fencepost.gate.workers.checks import EARLY_JOBS, IDLE_WORKERS, LONG_DELAY, TOGETHER_PART, paused_put
from fencepost.gate.workers.events import TOGETHER, WorkerEvent
from fencepost.gate.workers.long_delay import has_long_delay
from fencepost.gate.workers.target import WorkerTarget

EVENTS_IN_JOB = (WorkerEvent.KILLED, WorkerEvent.STOPPED)
"""Each choice gets these in its first job: the code that recovers or releases a job runs in no baseline."""


class Choice(NamedTuple):
    """A worker whose jobs get certain offered values, and what a run without faults shows about it."""

    target: WorkerTarget
    baseline: WorkerBaseline


class _Fault(NamedTuple):
    """What makes two checks alike, even if their values differ."""

    event: WorkerEvent
    code: Code
    holds_waiting_job: bool


def parts_of_choices(usual: WorkerBaseline, choices: Mapping[str, Choice]) -> dict[str, dict[str, list[str]]]:
    """Return the parts that run by default, by the label of the choice and by technique."""
    covered = {fault for failpoint in usual.failpoints for fault in _faults_at(failpoint, usual)}
    covered_puts = {usual.failpoints_of_put}
    parts = {}
    for label, (target, baseline) in choices.items():
        parts[label] = _parts_of(target, baseline, covered)
        if baseline.failpoints_of_put not in covered_puts:
            covered_puts.add(baseline.failpoints_of_put)
            parts[label][WorkerEvent.ENQUEUED] += map(paused_put, baseline.failpoints_of_put)
    return parts


def _parts_of(target: WorkerTarget, baseline: WorkerBaseline, covered: set[_Fault]) -> dict[str, list[str]]:
    """Return the parts of one choice by technique, and add its faults to those that are ``covered``."""
    if baseline.only_listens:
        return {WorkerEvent.ENQUEUED.value: [IDLE_WORKERS, EARLY_JOBS]}
    parts: dict[str, list[str]] = {event.value: [] for event in WorkerEvent}
    for failpoint in baseline.failpoints:
        for fault in _faults_at(failpoint, baseline) - covered:
            parts[fault.event].append(failpoint.name)
            covered.add(fault)
    if any(parts.values()):  # the read that leads to the new code may be an old one, which now finds something
        parts[WorkerEvent.HELD_UP] = [*baseline.fetches, *parts[WorkerEvent.HELD_UP]]
    for event in EVENTS_IN_JOB:
        parts[event].append(baseline.first_start)
    parts[WorkerEvent.ENQUEUED].append(IDLE_WORKERS)
    parts[TOGETHER] = [TOGETHER_PART, LONG_DELAY] if has_long_delay(target, baseline) else [TOGETHER_PART]
    return {technique: list(dict.fromkeys(names)) for technique, names in parts.items()}


def _faults_at(failpoint: BaselineFailpoint, baseline: WorkerBaseline) -> set[_Fault]:
    holds_waiting_job = bool(baseline.traits.lead_s) and not (failpoint.follows_delay or failpoint.precedes_jobs)
    return {_Fault(event, failpoint.code, holds_waiting_job) for event in failpoint.events - {WorkerEvent.SLOW}}

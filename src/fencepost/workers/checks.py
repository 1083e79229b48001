"""TRANSITIONAL: the entry points of the old engine. ``Jobs`` in ``target`` belongs to them."""

import json
import pickle
from typing import cast

from fencepost.engine.context import Explored, Work
from fencepost.errors import Violation
from fencepost.workers import messages
from fencepost.workers.baseline import Baseline, observe_baseline
from fencepost.workers.events import Event
from fencepost.workers.findings import Severity, WorkerFinding
from fencepost.workers.target import Jobs
from fencepost.workers.verdict import CONCURRENT_JOBS, check_event, check_together


def parts(technique: str, explored: Explored) -> list[str]:
    return _baseline(_jobs(explored)).parts(Event(technique))


def walk(work: Work) -> None:
    jobs = _jobs(work.explored)
    baseline = observe_baseline(jobs.target, work.folder, import_sets_up=jobs.sets_up)
    work.shows = [json.dumps({"pickled_baseline": pickle.dumps(baseline).hex(), "places": baseline.all_parts()})]


def together(work: Work) -> None:
    jobs = _jobs(work.explored)
    _raise(check_together(jobs.target, _baseline(jobs), work.folder))
    work.did["jobs done by several workers"] += len(CONCURRENT_JOBS)


def disturb(technique: str, work: Work) -> None:
    jobs = _jobs(work.explored)
    finding = check_event(jobs.target, _baseline(jobs), work.folder, Event(technique), work.part)
    work.did["workers disturbed"] += 1
    _raise(finding)


def _jobs(explored: Explored) -> Jobs:
    return cast(Jobs, explored.system.model)


def _baseline(jobs: Jobs) -> Baseline:
    return cast(Baseline, pickle.loads(bytes.fromhex(jobs.pickled_baseline)))  # noqa: S301


def _raise(finding: WorkerFinding | None) -> None:
    if finding:
        clauses = [messages.NO_LEFTOVERS] if finding.severity is Severity.LEFTOVER else []
        violation = Violation(finding.headline, finding.story)
        raise violation.having(harm=int(finding.severity), clauses=clauses, script=finding.script)

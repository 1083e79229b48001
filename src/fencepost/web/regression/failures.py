"""Rewrites the failure of a regression test in the terms of requests.

``race`` shows up to ten statements of each actor in full. For a request, those are mostly sessions and password hashes.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace

from fencepost.findings import styles
from fencepost.findings.diagnostics import Diagnostic
from fencepost.findings.layout import Remark, diagnostic_lines
from fencepost.races.pins import parse_schedule
from fencepost.races.public import RaceFound
from fencepost.schedules.executions import Inconclusive
from fencepost.web.data.obstacles import NotExamined
from fencepost.web.execution.actors import CRASHED
from fencepost.web.execution.testbed import RequestRun
from fencepost.web.explanation.diagnostics import conclude_race
from fencepost.web.explanation.timelines import RequestTimeline, crash_evidence, race_evidence
from fencepost.web.regression.actors import RequestActor


def rewrite_failure(error: RaceFound, requests: Mapping[int, RequestActor], command_for: Callable[[str], str]) -> None:
    """Run the failing schedule once more for its timeline. Leave the error as it is unless two requests have raced."""
    if requests.keys() != {0, 1} or len(error.diagnostic.actors) != len(requests):
        return
    first, second = requests[0], requests[1]
    try:
        run = first.alone.testbed.run(first.part, second.part, schedule=parse_schedule(error.schedule, len(requests)))
    except NotExamined, Inconclusive:  # an actor may do more than make its request
        return
    error.diagnostic = _with_timeline(error.diagnostic, run).printable()
    command = command_for(first.part.replayer.recording.test)
    remarks = [Remark("note", note) for note in error.diagnostic.notes]
    remarks.append(Remark("help", f"to see the finding and how to fix it, run {command}"))
    error.args = (styles.plain(diagnostic_lines(error.diagnostic, remarks=remarks)),)


def _with_timeline(diagnostic: Diagnostic, run: RequestRun) -> Diagnostic:
    if run.outlines[0] == CRASHED:
        message = "the outcome is incorrect if the server crashes, and the client tries again"
        actors = ["request", "retry"]
        evidence = crash_evidence(run)
    else:
        conclusion = conclude_race(run)
        message = conclusion.sentence
        actors = ["request A", "request B"]
        evidence = race_evidence(conclusion)
    return replace(diagnostic, message=message, actors=actors, timeline=RequestTimeline(run).entries(evidence))

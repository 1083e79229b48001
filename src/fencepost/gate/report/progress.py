"""Describes how far a run has come, and what it has found so far."""

from collections.abc import Collection

from fencepost.base.text import counted, one_line
from fencepost.findings.display import Progress
from fencepost.findings.layout import describe_location
from fencepost.gate.report.grouping import count_groups, group_problems
from fencepost.gate.report.outcomes import Outcome
from fencepost.gate.report.table import tabulate
from fencepost.gate.results import Check, Status


def loading_progress(elapsed_s: float) -> Progress:
    return Progress(f"loading the check files and running their calls without faults ({elapsed_s:.0f} s)")


def gate_progress(outcomes: Collection[Outcome], remaining: Collection[Check], jobs: int, elapsed_s: float) -> Progress:
    total = len(outcomes) + len(remaining)
    if not outcomes:
        return Progress(f"0 of {total} checks, after {elapsed_s:.0f} s", fraction=0)
    text = f"{len(outcomes)} of {total} checks, about {estimate_seconds_left(outcomes, remaining, jobs):.0f} s left"
    return _with_findings(text, len(outcomes) / total, outcomes)


def chaos_progress(outcomes: Collection[Outcome], left_s: float, total_s: float) -> Progress:
    text = f"{counted(len(outcomes), 'check')}, about {left_s:.0f} s left"
    return _with_findings(text, 1 - left_s / total_s, outcomes)


def estimate_seconds_left(outcomes: Collection[Outcome], remaining: Collection[Check], jobs: int) -> float:
    """Assume that each remaining check takes the average time of its technique, or else the overall average."""
    rows = tabulate(outcomes)
    technique_averages = {row.technique: row.seconds / row.checks for row in rows}
    overall_average = sum(row.seconds for row in rows) / len(outcomes)
    return sum(technique_averages.get(check.technique, overall_average) for check in remaining) / jobs


def _with_findings(text: str, fraction: float, outcomes: Collection[Outcome]) -> Progress:
    groups = group_problems(outcomes)
    headlines = {}
    for group in groups:
        if group.finding and group.status is Status.FAILED:
            diagnostic = group.finding.diagnostic
            place = f" ({describe_location(diagnostic.location)})" if diagnostic.location else ""
            headlines[group.cause] = f"{one_line(diagnostic.message)}{place}"
    return Progress(text, fraction, count_groups(groups), headlines)

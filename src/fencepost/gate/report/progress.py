"""Describes how far a run has come, and what it has found so far."""

from collections.abc import Collection

from fencepost.base.text import counted, one_line
from fencepost.findings.display import Progress
from fencepost.findings.layout import describe_location
from fencepost.gate.report.grouping import count_groups, group_problems
from fencepost.gate.report.outcomes import Outcome
from fencepost.gate.results import Status


def loading_progress(elapsed_s: float) -> Progress:
    return Progress(f"loading the check files and running their calls without faults ({elapsed_s:.0f} s)")


def gate_progress(outcomes: Collection[Outcome], remaining: int, elapsed_s: float) -> Progress:
    """The time that is left is not shown: one check can take a hundred times as long as the one before it."""
    total = len(outcomes) + remaining
    return _with_findings(
        f"{len(outcomes)} of {total} checks, after {elapsed_s:.0f} s", len(outcomes) / total, outcomes
    )


def chaos_progress(outcomes: Collection[Outcome], left_s: float, total_s: float) -> Progress:
    text = f"{counted(len(outcomes), 'check')}, about {left_s:.0f} s left"
    return _with_findings(text, 1 - left_s / total_s, outcomes)


def _with_findings(text: str, fraction: float, outcomes: Collection[Outcome]) -> Progress:
    groups = group_problems(outcomes)
    headlines = {}
    for group in groups:
        if group.finding and group.status is Status.FAILED:
            diagnostic = group.finding.diagnostic
            place = f" ({describe_location(diagnostic.location)})" if diagnostic.location else ""
            headlines[group.cause] = f"{one_line(diagnostic.message)}{place}"
    return Progress(text, fraction, count_groups(groups), headlines)

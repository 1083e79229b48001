"""Renders ``report.html`` from the template of that name."""

from pathlib import Path

from fencepost.findings.differences import compare
from fencepost.findings.headlines import Headline
from fencepost.findings.templates import load_template
from fencepost.gate.report.directory import PAGE_FILE
from fencepost.gate.report.grouping import count_groups
from fencepost.gate.report.presentation import finding_remarks, group_notes, level_of, reproduction_caveat
from fencepost.gate.report.run import Run
from fencepost.gate.report.table import caveats


def headlines_of(run: Run) -> list[Headline]:
    headlines = []
    for group in run.groups:
        level = level_of(group.status, strict=run.strict)
        if group.finding:
            diagnostic = group.finding.diagnostic
            headlines.append(Headline(level, diagnostic.message, diagnostic.kind, diagnostic.location))
        else:
            headlines.append(Headline(level, group.best.result.message))
    return headlines


# The templates lay out the same pieces as the text reports, and get them from the same functions.
_TEMPLATE_FUNCTIONS = (caveats, compare, count_groups, finding_remarks, group_notes, headlines_of, reproduction_caveat)


def render(run: Run) -> str:
    """Return the page, which needs no other file."""
    summaries = {outcome.check.technique: outcome.technique_summary for outcome in run.outcomes}
    return load_template(Path(__file__).with_name(PAGE_FILE), _TEMPLATE_FUNCTIONS).render(run=run, summaries=summaries)

"""Renders ``report.html`` from the template of that name."""

from pathlib import Path

from jinja2 import Environment, FileSystemLoader, StrictUndefined

from fencepost.report.columns import timeline_cells, timeline_headings
from fencepost.report.differences import compare, compare_values
from fencepost.report.grouping import count_groups
from fencepost.report.layout import describe_location, finding_remarks
from fencepost.report.presentation import group_notes, level_of, reproduction_caveat
from fencepost.report.run import Run
from fencepost.report.table import caveats

FILE_NAME = "report.html"

# The template lays out the same pieces as the text reports, and gets them from the same functions.
_TEMPLATE_FUNCTIONS = (
    caveats,
    compare,
    compare_values,
    count_groups,
    describe_location,
    finding_remarks,
    group_notes,
    level_of,
    reproduction_caveat,
    timeline_cells,
    timeline_headings,
)


def render(run: Run) -> str:
    """Return the page, which needs no other file."""
    environment = Environment(
        loader=FileSystemLoader(Path(__file__).parent),
        autoescape=True,
        trim_blocks=True,
        lstrip_blocks=True,
        undefined=StrictUndefined,
    )
    functions = {function.__name__: function for function in _TEMPLATE_FUNCTIONS}
    summaries = {outcome.check.technique: outcome.technique_summary for outcome in run.outcomes}
    return environment.get_template(FILE_NAME, globals=functions).render(run=run, summaries=summaries)

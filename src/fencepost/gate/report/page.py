"""Renders ``report.html`` from the template of that name."""

from collections.abc import Callable, Iterable
from pathlib import Path

from jinja2 import Environment, FileSystemLoader, StrictUndefined, Template

from fencepost.findings.columns import timeline_cells, timeline_headings
from fencepost.findings.differences import compare, compare_values
from fencepost.findings.layout import describe_location, finding_remarks
from fencepost.gate.report.grouping import count_groups
from fencepost.gate.report.presentation import group_notes, level_of, reproduction_caveat
from fencepost.gate.report.run import Run
from fencepost.gate.report.table import caveats

FILE_NAME = "report.html"

# The templates lay out the same pieces as the text reports, and get them from the same functions.
_MACRO_FUNCTIONS = (compare_values, describe_location, timeline_cells, timeline_headings)
_TEMPLATE_FUNCTIONS = (caveats, compare, count_groups, finding_remarks, group_notes, level_of, reproduction_caveat)


def render(run: Run) -> str:
    """Return the page, which needs no other file."""
    summaries = {outcome.check.technique: outcome.technique_summary for outcome in run.outcomes}
    return load_template(Path(__file__).with_name(FILE_NAME), _TEMPLATE_FUNCTIONS).render(run=run, summaries=summaries)


def load_template(path: Path, functions: Iterable[Callable[..., object]]) -> Template:
    """Return a template that can extend ``base.html``, import from ``macros.html``, and call these functions."""
    environment = Environment(
        loader=FileSystemLoader([path.parent, Path(__file__).parent]),
        autoescape=True,
        trim_blocks=True,
        lstrip_blocks=True,
        undefined=StrictUndefined,
    )
    environment.globals.update({function.__name__: function for function in (*_MACRO_FUNCTIONS, *functions)})
    return environment.get_template(path.name)

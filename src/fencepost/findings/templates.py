"""Loads the template of an HTML report. All of them share ``base.html`` and ``macros.html``."""

from collections.abc import Callable, Iterable
from pathlib import Path

from jinja2 import Environment, FileSystemLoader, StrictUndefined, Template

from fencepost.findings.columns import timeline_cells, timeline_headings
from fencepost.findings.differences import compare_values
from fencepost.findings.headlines import index_by_file
from fencepost.findings.layout import describe_location

# The macros lay out the same pieces as the text reports, and get them from the same functions.
_MACRO_FUNCTIONS = (compare_values, describe_location, index_by_file, timeline_cells, timeline_headings)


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

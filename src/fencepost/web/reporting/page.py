"""Renders ``web.html`` from the template of that name.

The page runs no script. So each option of a filter is a class of the findings that have it, and a rule of CSS hides
the other findings while that option is selected.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from fencepost.base.text import counted, one_line
from fencepost.findings.headlines import Headline
from fencepost.findings.paths import relative_path, short_path
from fencepost.findings.report_files import is_page
from fencepost.findings.templates import load_template
from fencepost.web.reporting.causes import Cause
from fencepost.web.reporting.coverage import describe_explorations
from fencepost.web.reporting.presentation import (
    advice_on_obstacles,
    describe_entry,
    describe_found,
    describe_settings,
    dismissals_of,
    place_of,
    remarks_of,
    rows_on_choices,
    skipped_heading,
    unstaged_pairs,
)
from fencepost.web.reporting.report import Report

FILE_NAME = "web.html"

is_report = is_page


@dataclass(frozen=True)
class FilterOption:
    text: str
    css_class: str
    causes: Sequence[Cause]


def headlines_of(causes: Sequence[Cause], level: str, filters: Mapping[str, Sequence[FilterOption]]) -> list[Headline]:
    headlines = []
    for cause in causes:
        diagnostic = cause.worst.diagnostic.printable()
        classes = [each.css_class for options in filters.values() for each in options if cause in each.causes]
        headlines.append(
            Headline(level, diagnostic.message, cause.worst.symptom, diagnostic.location, _evidence_of(cause), classes)
        )
    return headlines


def filters_for(causes: Sequence[Cause]) -> dict[str, list[FilterOption]]:
    """Return the options of each filter, by its label. A filter that would hide nothing is left out."""
    members: dict[str, dict[str, list[Cause]]] = {}
    for cause in causes:
        for label, texts in _properties_of(cause).items():
            for text in set(texts):
                members.setdefault(label, {}).setdefault(one_line(text), []).append(cause)
    return {
        label: [
            FilterOption(text, f"{label.lower()}-{number}", by_text[text])
            for number, text in enumerate(sorted(by_text))
        ]
        for label, by_text in members.items()
        if len(by_text) > 1
    }


def _properties_of(cause: Cause) -> dict[str, Iterable[str]]:
    findings = cause.findings
    locations = [each.diagnostic.location for each in findings if each.diagnostic.location]
    return {
        "Evidence": [each.evidence.code for each in findings if each.evidence] or ["none"],
        "Table": [each.subject for each in findings],
        "Endpoint": cause.endpoints,
        "File": [short_path(each.path) for each in locations],
    }


def _evidence_of(cause: Cause) -> str:
    finding = cause.worst
    difference = finding.diagnostic.printable().difference
    texts = [finding.evidence.code if finding.evidence else "no evidence of a consequence"]
    if difference:
        texts.append(str(difference))
    others = len(cause.parts) - 1
    return ": ".join(texts) + (f" (and {counted(others, 'more part')})" if others else "")


_TEMPLATE_FUNCTIONS = (
    advice_on_obstacles,
    describe_entry,
    describe_explorations,
    describe_found,
    describe_settings,
    dismissals_of,
    filters_for,
    headlines_of,
    one_line,
    place_of,
    relative_path,
    remarks_of,
    rows_on_choices,
    skipped_heading,
    unstaged_pairs,
)


def render(report: Report) -> str:
    """Return the page, which needs no other file."""
    return load_template(Path(__file__).with_name(FILE_NAME), _TEMPLATE_FUNCTIONS).render(report=report)

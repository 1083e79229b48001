"""Renders ``web.html`` from the template of that name."""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path

from fencepost.base.text import counted, one_line
from fencepost.findings.headlines import Headline
from fencepost.findings.paths import relative_path
from fencepost.findings.templates import load_template
from fencepost.web.reporting.causes import Cause
from fencepost.web.reporting.coverage import describe_explorations
from fencepost.web.reporting.filters import Option, filters_for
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

_HEAD_OF_EVERY_RELEASE = re.compile(
    r"<!doctype html>\s*<html lang=\"en\">\s*<head>\s*(<meta [^>]*>\s*)+"
    r"<title>Fencepost: (passed|failed|unknown)</title>"
)


def headlines_of(causes: Sequence[Cause], level: str, filters: Mapping[str, Sequence[Option]]) -> list[Headline]:
    headlines = []
    for cause in causes:
        diagnostic = cause.worst.diagnostic.printable()
        classes = [each.css_class for options in filters.values() for each in options if cause in each.causes]
        headlines.append(
            Headline(level, diagnostic.message, cause.worst.symptom, diagnostic.location, _evidence_of(cause), classes)
        )
    return headlines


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


def is_report(text: str) -> bool:
    """Return whether any release has rendered this text."""
    return bool(_HEAD_OF_EVERY_RELEASE.match(text))

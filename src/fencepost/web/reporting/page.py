"""Renders ``web.html`` from the template of that name."""

import re
from collections.abc import Sequence
from pathlib import Path

from fencepost.base.text import one_line
from fencepost.findings.headlines import Headline
from fencepost.findings.paths import relative_path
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

_HEAD_OF_EVERY_RELEASE = re.compile(
    r"<!doctype html>\s*<html lang=\"en\">\s*<head>\s*(<meta [^>]*>\s*)+"
    r"<title>Fencepost: (passed|failed|unknown)</title>"
)


def headlines_of(causes: Sequence[Cause], level: str) -> list[Headline]:
    headlines = []
    for cause in causes:
        diagnostic = cause.worst.diagnostic.printable()
        headlines.append(Headline(level, diagnostic.message, cause.worst.symptom, diagnostic.location))
    return headlines


_TEMPLATE_FUNCTIONS = (
    advice_on_obstacles,
    describe_entry,
    describe_explorations,
    describe_found,
    describe_settings,
    dismissals_of,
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

"""Prepares the results directory for a run. The harness does that, too, so this needs no further package."""

import json
import re
from pathlib import Path

from fencepost.base.verdicts import Verdict
from fencepost.findings.report_files import (
    HEAD_OF_PAGE,
    create_results_directory,
    file_holds,
    is_green,
    require_replaceable,
)

VERDICT_FILE = "verdict.json"
SUMMARY_FILE = "summary.md"
PAGE_FILE = "report.html"
JUNIT_FILE = "junit.xml"

_HEADS = {
    VERDICT_FILE: re.compile(r'\{\s*"verdict": "(?P<verdict>valid|invalid|unknown)",\s*"seed": '),
    SUMMARY_FILE: re.compile(r"## Fencepost: (?P<verdict>valid|invalid|unknown)\b"),
    PAGE_FILE: HEAD_OF_PAGE,
}
"""How each report begins, in every release."""
_OPTION = "--results"


def withdraw_green_reports(directory: Path) -> None:
    """Begin each run with this. If the run then fails or is killed, no report says that an earlier one was valid."""
    green = [name for name, head in _HEADS.items() if is_green(directory / name, head)]
    if green and file_holds(directory / JUNIT_FILE, _is_junit):
        green.append(JUNIT_FILE)
    for name in green:
        if name == VERDICT_FILE:
            _withdraw_verdict(directory / name)
        else:
            (directory / name).unlink()


def claim_results_directory(directory: Path, *, with_junit: bool = False) -> None:
    """Create the directory if it is missing. Raise ``ConfigError`` if a report would replace a file of the user's."""
    for name, head in _HEADS.items():
        require_replaceable(directory / name, head.match, _OPTION)
    if with_junit:  # pytest writes it, as it may do for the user's own tests, so only its neighbors tell whose it is
        has_neighbor = any((directory / name).exists() for name in _HEADS)
        require_replaceable(directory / JUNIT_FILE, lambda text: has_neighbor and _is_junit(text), _OPTION)
    create_results_directory(directory)


def _withdraw_verdict(path: Path) -> None:
    """A run of some checks can be valid while others still fail. Keep the list of those, for ``fencepost replay``."""
    try:
        document = json.loads(path.read_text(encoding="utf-8-sig"))
    except ValueError:  # a full disk has cut it off
        document = {}
    if document.get("failed"):
        path.write_text(json.dumps(document | {"verdict": Verdict.UNKNOWN.value}, indent=1) + "\n", encoding="utf-8")
    else:
        path.unlink()


def _is_junit(text: str) -> bool:
    return "<testsuite" in text

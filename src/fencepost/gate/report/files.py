"""Writes the results directory."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

from fencepost.findings.report_files import create_results_directory, file_holds, is_green_page, require_replaceable
from fencepost.findings.reproducer_files import replace_reproducers
from fencepost.gate.report import page, summary, verdict_json
from fencepost.gate.report.reproducers import PREFIX, STANDALONE_PREFIX
from fencepost.gate.report.run import Run

JUNIT_FILE_NAME = "junit.xml"

_OPTION = "--results"


def withdraw_green_reports(directory: Path) -> None:
    """Begin each run with this. If the run then fails or is killed, no report says that an earlier one was valid."""
    kinds = {
        verdict_json.FILE_NAME: verdict_json.is_green,
        summary.FILE_NAME: summary.is_green,
        page.FILE_NAME: is_green_page,
    }
    green = [name for name, is_green in kinds.items() if file_holds(directory / name, is_green)]
    if green and file_holds(directory / JUNIT_FILE_NAME, _is_junit):
        green.append(JUNIT_FILE_NAME)
    for name in green:
        if name == verdict_json.FILE_NAME:
            verdict_json.withdraw(directory)
        else:
            (directory / name).unlink()


def claim_results_directory(directory: Path, *, with_junit: bool = False) -> None:
    """Create the directory if it is missing. Raise ``ConfigError`` if a report would replace a file of the user's."""
    reports = {directory / report.FILE_NAME: report.is_report for report in (verdict_json, summary, page)}
    for path, is_report in reports.items():
        require_replaceable(path, is_report, _OPTION)
    if with_junit:  # pytest writes it, as it may do for the user's own tests, so only its neighbors tell whose it is
        has_neighbor = any(path.exists() for path in reports)
        require_replaceable(directory / JUNIT_FILE_NAME, lambda text: has_neighbor and _is_junit(text), _OPTION)
    create_results_directory(directory)


def write_results(run: Run) -> list[str]:
    """Write all reports on a run, its reproducers, and the files that are the evidence for its findings.

    Call ``claim_results_directory`` before the run. Raise ``OSError`` if the verdict cannot be written.
    Return a message for anything else that cannot be written.
    """
    directory = run.directory
    create_results_directory(directory)
    (directory / verdict_json.FILE_NAME).write_text(verdict_json.render(run), encoding="utf-8")

    failures: list[str] = []
    for report in (summary, page):
        with _noting_failure(report.FILE_NAME, failures):
            (directory / report.FILE_NAME).write_text(report.render(run), encoding="utf-8")
    with _noting_failure("the reproducers", failures):
        replace_reproducers(directory, run.reproducers.values(), PREFIX, run.kept_reproducers)
        if run.options.issue:
            replace_reproducers(directory, run.attachments.values(), STANDALONE_PREFIX)
    for evidence in run.evidence.values():
        with _noting_failure("the files of a finding", failures):
            evidence.write()
    return failures


def _is_junit(text: str) -> bool:
    return "<testsuite" in text


@contextlib.contextmanager
def _noting_failure(subject: str, failures: list[str]) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        failures.append(f"cannot write {subject}: {error}")

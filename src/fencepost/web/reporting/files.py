"""Writes the results directory, and updates the file of accepted findings."""

from dataclasses import replace
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.findings.accepted import update_accepted
from fencepost.findings.paths import relative_path
from fencepost.findings.report_files import (
    HEAD_OF_PAGE,
    create_results_directory,
    file_holds,
    is_green,
    require_replaceable,
)
from fencepost.findings.reproducer_files import replace_reproducers
from fencepost.web.reporting import fixes, json_report, page, regression_files
from fencepost.web.reporting.acceptance import read_entries
from fencepost.web.reporting.report import Report


def withdraw_green_reports(directory: Path) -> None:
    """Begin each run with this. If the run then fails or is killed, no report says that an earlier one has passed."""
    if file_holds(path := directory / json_report.FILE_NAME, json_report.is_green):
        path.unlink(missing_ok=True)  # another shard may begin at the same time
    if is_green(path := directory / page.FILE_NAME, HEAD_OF_PAGE):
        path.unlink(missing_ok=True)


def write_results(report: Report) -> Report:
    """Return the report, with an error if its files cannot be written. None has the name of a file of the gate."""
    directory = report.options.directory
    formats = []
    for module in (json_report, page, fixes) if report.options.tries_fixes else (json_report, page):
        try:
            require_replaceable(directory / module.FILE_NAME, module.is_report, "--fencepost-results")
        except ConfigError as error:
            report = _with_error(report, f"cannot write the reports: {error}")
        else:
            formats.append(module)
    try:
        create_results_directory(directory)
        files = report.regression_files.values()
        replace_reproducers(directory, files, regression_files.PREFIX, report.kept_regression_files)
        for module in formats:
            (directory / module.FILE_NAME).write_text(module.render(report), encoding="utf-8")
    except OSError as error:
        return _with_error(report, f"cannot write the reports: {error}")
    return report


def accept_findings(report: Report) -> Report:
    """Return the report as it is with the updated file."""
    path = report.options.accepted_path
    name = relative_path(path)
    if not report.is_complete:
        return replace(report, update=f"{name} is unchanged, because the run is incomplete")
    try:
        report = replace(report, entries=read_entries(path))  # it may have been edited during the run
        entries = report.acceptance.updated_entries(with_notes=report.options.strict, causes=report.failing)
        update = update_accepted(path, report.entries, entries)
    except (ConfigError, OSError) as error:
        return _with_error(report, f"cannot update {name}: {error}")
    return replace(report, entries=entries, update=update, newly_accepted=report.failing)


def _with_error(report: Report, error: str) -> Report:
    return replace(report, errors=[*report.errors, error])

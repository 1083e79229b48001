"""Writes the results directory, and updates the file of accepted findings."""

import os
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.findings.accepted import update_accepted
from fencepost.findings.paths import relative_path
from fencepost.findings.reproducer_files import replace_reproducers
from fencepost.web.reporting import fixes, json_report, page, regression_files
from fencepost.web.reporting.acceptance import read_entries
from fencepost.web.reporting.report import Report

_NOT_OURS = "is not a report of Fencepost; move that file, or give another directory with --fencepost-results"


def write_results(report: Report) -> Report:
    """Return the report, with an error if its files cannot be written. None has the name of a file of the gate."""
    directory = report.options.directory
    formats = []
    for module in (json_report, page, fixes) if report.options.tries_fixes else (json_report, page):
        path = directory / module.FILE_NAME
        if _may_replace(path, module.is_report):
            formats.append(module)
        else:
            report = _with_error(report, f"cannot write the reports: {relative_path(path)} {_NOT_OURS}")
    try:
        if not directory.exists():  # otherwise it may be one of the user's own, with files that Git must not ignore
            directory.mkdir(parents=True)
            (directory / ".gitignore").write_text("*\n")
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


def _may_replace(path: Path, is_report: Callable[[str], bool]) -> bool:
    """Return whether a path is free or has an earlier report.

    A report is known by its content, since those of release 0.6 have no mark. A full disk leaves an empty file.
    """
    if not os.path.lexists(path):
        return True
    try:
        return path.is_file() and (not path.stat().st_size or is_report(path.read_text(encoding="utf-8")))
    except (OSError, UnicodeDecodeError):
        return False


def _with_error(report: Report, error: str) -> Report:
    return replace(report, errors=[*report.errors, error])

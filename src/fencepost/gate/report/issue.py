"""Formats findings as bug reports in Markdown, for the authors of the library under test: ``--issue``."""

import ast
import platform
import sqlite3
from collections.abc import Iterator
from importlib import metadata
from pathlib import Path

from fencepost.base.text import markdown_code, markdown_text, one_line
from fencepost.findings import styles
from fencepost.findings.layout import Remark, diagnostic_lines
from fencepost.findings.paths import relative_path
from fencepost.findings.reproducer_files import ReproducerFile
from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.report.presentation import reproduction_caveat
from fencepost.gate.report.run import Run
from fencepost.gate.results import Finding, Status


def issue_lines(run: Run) -> list[str]:
    """Return a bug report for each bug."""
    lines = []
    for group in run.groups:
        if group.finding and group.status is Status.FAILED:
            lines += _format_issue(group.best, group.finding, run.attachments.get(group))
    return lines


def _format_issue(outcome: CheckOutcome, finding: Finding, attachment: ReproducerFile | None) -> list[str]:
    """Leave out whatever refers to Fencepost's commands or to the check file, since the reader has neither."""
    diagnostic = finding.diagnostic
    remarks = [Remark("note", note) for note in diagnostic.notes]
    if diagnostic.help:
        remarks.append(Remark("help", diagnostic.help))
    description = styles.plain(diagnostic_lines(diagnostic, remarks=remarks))

    lines = ["", f"# {markdown_text(diagnostic.message)}", "", *markdown_code(description.splitlines(), "text"), ""]
    if attachment:
        lines += ["To reproduce:", "", *markdown_code(outcome.reproducer), ""]
        if attachment.code != outcome.reproducer:
            lines += [f"The attached `{attachment.path.name}` is the same script, but runs without Fencepost.", ""]
            lines += [f"<!-- Attach {one_line(relative_path(attachment.path))} -->", ""]
        if caveat := reproduction_caveat(finding):
            lines += [f"Note: {markdown_text(caveat)}", ""]
    versions = [f"{name} {version}" for name, version in _versions(outcome.path).items()]
    lines.append(f"Versions: {', '.join(versions)}")
    return lines


def _versions(check_file: Path) -> dict[str, str]:
    """Return the versions of the packages that the file imports, of Python, and of SQLite where that matters."""
    distributions = metadata.packages_distributions()
    versions = {}
    for module in _imported_modules(check_file):
        top_level_package = module.partition(".")[0]
        for name in distributions.get(top_level_package, ()):
            if name != "fencepost":  # the reproducer runs without it
                versions[name] = metadata.version(name)
    versions["Python"] = platform.python_version()
    if not _uses_server(check_file):
        versions["SQLite"] = sqlite3.sqlite_version
    return versions


def _imported_modules(path: Path) -> Iterator[str]:
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, ast.Import):
            for alias in node.names:
                yield alias.name
        elif isinstance(node, ast.ImportFrom) and node.module:
            yield node.module


def _uses_server(check_file: Path) -> bool:
    # These are slow to import, and only --issue needs them.
    from fencepost.gate.target.source import Source  # noqa: PLC0415
    from fencepost.storage.registry import FILES  # noqa: PLC0415

    return Source(check_file).storages != [FILES]

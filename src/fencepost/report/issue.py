"""Formats failures as bug reports in Markdown, for the authors of the library under test: ``--issue``."""

import ast
import platform
import sqlite3
from collections.abc import Iterable, Iterator
from importlib import metadata
from pathlib import Path

from fencepost.report.outcomes import Outcome, representative_failures
from fencepost.reproducer.standalone import standalone
from fencepost.results import Finding, Status
from fencepost.storage.registry import FILES
from fencepost.target.source import Source
from fencepost.text import markdown_code, markdown_text


def issue_lines(outcomes: Iterable[Outcome]) -> list[str]:
    """Return a bug report for each distinct failure."""
    lines = []
    for outcome in representative_failures(outcomes, {Status.FAILED}):
        lines += _format_issue(outcome)
    return lines


def _format_issue(outcome: Outcome) -> list[str]:
    result = outcome.result
    finding = result.finding or Finding()
    lines = ["", f"# {markdown_text(finding.title or result.message)}", ""]
    lines += [*markdown_code(standalone(result.reproducer)), ""]
    if finding.script:
        lines += ["This shows it:", "", *markdown_code(finding.script), ""]
    versions = [f"{name} {version}" for name, version in _versions(outcome.path).items()]
    lines.append(f"With {', '.join(versions)}")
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
    return Source(check_file).storage is not FILES

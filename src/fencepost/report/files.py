"""Writes the results directory."""

import shutil
from pathlib import Path

from fencepost.report import page, summary, verdict_json
from fencepost.report.reproducers import replace_reproducers
from fencepost.report.run import Run


def write_results(run: Run) -> None:
    """Write all reports on a run, its reproducers, and the files that are the evidence for its findings."""
    directory = run.directory
    directory.mkdir(parents=True, exist_ok=True)
    if not (directory / ".gitignore").exists():  # the directory may be one of the user's own
        (directory / ".gitignore").write_text("*\n")
    # Of several outcomes that share a directory, one that the reports show must be written last.
    for outcome in [*run.outcomes, *(group.best for group in reversed(run.groups))]:
        finding = outcome.result.finding
        if finding and finding.files:
            _replace_directory(directory / outcome.evidence_directory, finding.files)
    replace_reproducers(directory, run.reproducers.values())
    for report in (verdict_json, summary, page):
        (directory / report.FILE_NAME).write_text(report.render(run), encoding="utf-8")


def _replace_directory(directory: Path, files: dict[str, bytes]) -> None:
    shutil.rmtree(directory, ignore_errors=True)
    for name, content in files.items():
        path = directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)

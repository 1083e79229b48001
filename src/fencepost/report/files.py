"""Writes the results directory."""

import shutil
from pathlib import Path

from fencepost.report import page, summary, verdict_json
from fencepost.report.outcomes import Run


def write_results(directory: Path, run: Run) -> Path:
    """Write all reports on a run, and return the path of the HTML page."""
    directory.mkdir(parents=True, exist_ok=True)
    (directory / ".gitignore").write_text("*\n")
    for outcome in run.outcomes:
        finding = outcome.result.finding
        if finding and finding.files:
            _replace_directory(directory / outcome.evidence_directory, finding.files)
    (directory / verdict_json.FILE_NAME).write_text(verdict_json.render(run), encoding="utf-8")
    (directory / "summary.md").write_text(summary.render(run), encoding="utf-8")
    page_path = directory / "report.html"
    page_path.write_text(page.render(run), encoding="utf-8")
    return page_path


def _replace_directory(directory: Path, files: dict[str, bytes]) -> None:
    shutil.rmtree(directory, ignore_errors=True)
    for name, content in files.items():
        path = directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)

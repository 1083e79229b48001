"""Writes the results directory."""

from fencepost.report import page, summary, verdict_json
from fencepost.report.reproducers import replace_reproducers
from fencepost.report.run import Run


def write_results(run: Run) -> None:
    """Write all reports on a run, its reproducers, and the files that are the evidence for its findings."""
    directory = run.directory
    directory.mkdir(parents=True, exist_ok=True)
    if not (directory / ".gitignore").exists():  # the directory may be one of the user's own
        (directory / ".gitignore").write_text("*\n")
    for evidence in run.evidence.values():
        evidence.write()
    replace_reproducers(directory, run.reproducers.values())
    for report in (verdict_json, summary, page):
        (directory / report.FILE_NAME).write_text(report.render(run), encoding="utf-8")

"""Renders ``summary.md``, which a CI job can show on its page."""

from fencepost.report.outcomes import Run, representative_failures
from fencepost.report.table import tabulate, verdict_with_caveats
from fencepost.report.terminal import failure_lines
from fencepost.results import Status
from fencepost.text import markdown_code, markdown_text


def render(run: Run) -> str:
    """Return the verdict, the first failure of each technique, and the table of what was tried."""
    rows = tabulate(run.outcomes)
    lines = [f"## Fencepost: {verdict_with_caveats(run.verdict, rows)}"]
    for warning in run.warnings:
        lines += ["", f"**Warning:** {markdown_text(warning)}"]
    for outcome in representative_failures(run.outcomes, {Status.FAILED, Status.ERROR}):
        lines += ["", *markdown_code(failure_lines(outcome))]
    lines += ["", "| file | technique | verdict | did |", "|---|---|---|---|"]
    for row in rows:
        cells = [markdown_text(cell) for cell in (row.file, row.technique, row.label, row.description)]
        lines.append(f"| {' | '.join(cells)} |")
    return "\n".join(lines) + "\n"

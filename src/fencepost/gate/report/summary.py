"""Renders ``summary.md``, which a CI job can show on its page."""

from fencepost.base.text import markdown_code, markdown_text
from fencepost.findings import styles
from fencepost.gate.report.presentation import group_lines
from fencepost.gate.report.run import Run
from fencepost.gate.report.table import verdict_with_caveats


def render(run: Run) -> str:
    """Return the verdict, the findings and the summary table."""
    lines = [f"## Fencepost: {verdict_with_caveats(run.verdict, run.rows)}"]
    for error in run.errors:
        lines += ["", f"**Error:** {markdown_text(error)}"]
    for gap in run.gaps:
        lines += ["", f"**Not checked:** {markdown_text(gap)}"]
    for warning in run.warnings:
        lines += ["", f"**Warning:** {markdown_text(warning)}"]
    for group in run.groups:
        lines += ["", *markdown_code([styles.plain(group_lines(run, group))], "text")]
    lines += ["", "| File | Technique | Status | Details |", "|---|---|---|---|"]
    for row in run.rows:
        cells = [markdown_text(cell) for cell in (row.file, row.technique, row.label, row.brief_description)]
        lines.append(f"| {' | '.join(cells)} |")
    for queue in run.queues:
        lines += ["", f"### The {markdown_text(queue.heading)}"]
        for name, text in queue.facts:
            lines += ["", f"{name.capitalize()}: {markdown_text(text)}."]
        lines += ["", "| Guarantee | Status | Details |", "|---|---|---|"]
        lines += [f"| {markdown_text(row.name)} | {row.standing} | {markdown_text(row.text)} |" for row in queue.rows]
        lines += ["", f"Not judged: {markdown_text(queue.not_judged)}."] if queue.not_judged else []
        for caveat in queue.caveats:
            lines += ["", f"**Note:** {markdown_text(caveat)}"]
    return "\n".join(lines) + "\n"

"""The report that ``fencepost gate`` and ``fencepost chaos`` print at the end of a run."""

import json
from collections.abc import Iterable, Sequence

from rich.text import Text

from fencepost.base.verdicts import Verdict
from fencepost.findings import styles
from fencepost.findings.accepted import FILE_NAME
from fencepost.findings.display import Display
from fencepost.findings.layout import error_lines
from fencepost.findings.paths import relative_path
from fencepost.gate.report.annotations import annotations
from fencepost.gate.report.directory import PAGE_FILE
from fencepost.gate.report.files import write_results
from fencepost.gate.report.grouping import count_groups
from fencepost.gate.report.guarantees import GuaranteeSummary, Standing
from fencepost.gate.report.outcomes import UNJUDGED
from fencepost.gate.report.presentation import group_lines
from fencepost.gate.report.run import Run
from fencepost.gate.report.table import Row, caveats
from fencepost.gate.results import Status

_STATUS_STYLES = {
    Status.PASSED: styles.GOOD,
    Status.SKIPPED: styles.FAINT,
    Status.WARNING: styles.CAUTION,
    Status.KNOWN: styles.CAUTION,
    Status.ERROR: styles.BAD,
    Status.FAILED: styles.BAD,
}
_STANDING_STYLES = {
    Standing.KEPT: styles.GOOD,
    Standing.BROKEN: styles.BAD,
    Standing.WAIVED: styles.CAUTION,
    Standing.UNTRIED: styles.FAINT,
}
_VERDICT_STYLES = {Verdict.VALID: styles.GOOD, Verdict.INVALID: styles.BAD, Verdict.UNKNOWN: styles.CAUTION}


def report(run: Run, display: Display, *, verbose: bool = False) -> None:
    """Write the results directory, and print the findings, the summary table and the verdict."""
    try:
        write_failures = write_results(run)  # first, because printing fails if the reader of a pipe is gone
    finally:  # a full disk must not hide the findings
        for group in run.groups:
            display.write("", *group_lines(run, group, width=display.width, verbose=verbose))
    display.write_commands(annotations(run))
    display.write(*table_lines(run.rows, display.width, verbose=verbose))
    display.write(*_output_lines(run))
    for queue in run.queues:
        display.write("", *_guarantee_lines(queue, display.width))
    if run.gaps:
        label = Text("not checked: ", styles.CAUTION)
        display.write("", *(line for text in run.gaps for line in styles.hanging(label, text, display.width)))
    if run.stale:
        heading = Text(f"stale in {FILE_NAME} (--accept removes these):", styles.STRONG)
        items = [line for text in run.stale for line in styles.hanging(Text("  - "), text, display.width)]
        display.write("", heading, *items)
    if run.update:
        display.write("", *styles.hanging(Text("accepted: "), run.update, display.width))
    for error in [*run.errors, *write_failures]:
        display.write("", *error_lines(error, display.width))
    display.write("", *_closing_lines(run))


def table_lines(rows: Sequence[Row], width: int | None = None, *, verbose: bool = False) -> list[Text]:
    """Format the summary table, with a heading for each file. Descriptions are wrapped only if there is a ``width``."""
    rows = [row for row in rows if row.technique != UNJUDGED]
    technique_width = max((len(row.technique) for row in rows), default=0)
    label_width = max((len(row.label) for row in rows), default=0)
    lines = []
    for file in sorted({row.file for row in rows}):
        lines += [Text(), Text(file, styles.STRONG)]
        for row in (row for row in rows if row.file == file):
            cells = Text.assemble(
                f"  {row.technique:<{technique_width}}  ",
                (f"{row.label:<{label_width}}", styles.CAUTION if row.is_incomplete else _STATUS_STYLES[row.status]),
                (f" {row.seconds:>6.1f} s  ", styles.FAINT),
            )
            lines += styles.hanging(cells, row.verbose_description if verbose else row.brief_description, width)
    return lines


def chaos_heading(minutes: float, first_seed: int, processes: int) -> str:
    duration = "1 minute" if minutes == 1 else f"{minutes:g} minutes"
    return f"running checks for {duration}, {processes} at a time, starting at seed {first_seed}"


def known_failures_table(names: Iterable[str]) -> list[str]:
    """Format the table for pyproject.toml that marks these ``FILE::TECHNIQUE`` names as known failures."""
    lines = ["[tool.fencepost.known]"]
    for name in names:
        key = json.dumps(name, ensure_ascii=False)  # such a JSON string is also a TOML string
        lines.append(f'{key} = "TODO: link to the issue"')
    return lines


def _output_lines(run: Run) -> list[Text]:
    """Return the results of each file without a model, which only the user can check."""
    lines = []
    if run.verdict is Verdict.VALID:
        for outcome in run.outcomes:
            if outcome.result.output:
                lines += [Text(), Text(f"results of {outcome.file} without faults:", styles.STRONG)]
                lines += map(Text, outcome.result.output)
    return lines


def _guarantee_lines(queue: GuaranteeSummary, width: int | None) -> list[Text]:
    name_width = max(len(row.name) for row in queue.rows)
    label_width = max(len(row.standing) for row in queue.rows)
    lines = [Text(queue.heading, styles.STRONG)]
    for name, text in queue.facts:
        lines += styles.hanging(Text(f"  {name + ':':<10}"), text, width)
    for row in queue.rows:
        label = (f"{row.standing:<{label_width}}", _STANDING_STYLES[row.standing])
        lines += styles.hanging(Text.assemble(f"  {row.name:<{name_width}}  ", label, "  "), row.text, width)
    if queue.not_judged:
        lines += styles.hanging(Text("  not judged: "), queue.not_judged, width)
    for caveat in queue.caveats:
        lines += styles.hanging(Text("  note: "), caveat, width)
    return lines


def _closing_lines(run: Run) -> list[Text]:
    lines = [Text(f"found:   {count_groups(run.groups)}")] if run.groups else []
    lines.append(Text(f"seed:    {run.seed}"))
    lines.append(Text(f"report:  {relative_path(run.directory / PAGE_FILE)}"))
    verdict = Text.assemble("verdict: ", (run.verdict.value, _VERDICT_STYLES[run.verdict]))
    if limits := caveats(run.verdict, run.rows):
        verdict.append(f" ({limits})")
    return [*lines, verdict]

"""The lines that ``fencepost gate`` and ``fencepost chaos`` print."""

import json
from collections.abc import Iterable, Sequence
from pathlib import Path

from fencepost.report.outcomes import Outcome, Run
from fencepost.report.table import Row, tabulate, verdict_with_caveats
from fencepost.results import TOP_SEVERITY, Finding, Status, Verdict
from fencepost.text import indented


def failure_lines(outcome: Outcome) -> list[str]:
    """Format a failure: what went wrong, the reproducer, the violated clauses, and how to run the check again."""
    finding = outcome.result.finding or Finding()
    lines = [outcome.result.message, *indented(outcome.result.reproducer)]
    lines += [f"  clause: {clause.sentence}" for clause in finding.clauses]
    if finding.followed_variant:
        lines.append(f"  judged as what it does otherwise: MODEL = {finding.followed_variant}")
    if finding.hints:
        lines.append(f"  right, if you mean MODEL = {' or '.join(finding.hints)}")
    if finding.files:
        lines.append(f"  files:  {outcome.evidence_directory}, beside the report, is the disk at that moment")
    if not outcome.is_unjudged:
        lines.append(f"  again:  {outcome.rerun_command}")
    return lines


def short_failure_lines(outcome: Outcome) -> list[str]:
    """Format a failure without its reproducer.

    If the finding has a script, the reproducer is only a short description, so the failure is formatted in full.
    """
    result = outcome.result
    lines = failure_lines(outcome)
    if not result.reproducer or (result.finding and result.finding.script):
        return lines
    return [lines[0], "    the program is in the report", lines[-1]]


def gate_summary_lines(run: Run) -> list[str]:
    """Format a table for each file, followed by the warnings and by the ``output`` of the checks."""
    rows = _technique_rows(run)
    lines = []
    for file in sorted({row.file for row in rows}):
        lines += ["", file]
        lines += [f"  {_format_row(row)}" for row in rows if row.file == file]
    if not run.strict:  # otherwise the warnings have been printed as failures
        lines += _warning_lines(run.outcomes)
    if run.verdict is Verdict.VALID:
        for outcome in run.outcomes:
            if outcome.result.output:
                lines += ["", f"{outcome.file} answers:", *outcome.result.output]
    return lines


def gate_closing_lines(run: Run, page: Path) -> list[str]:
    return ["", f"seed     {run.seed}", *_report_and_verdict(run, page)]


def chaos_heading(minutes: float, first_seed: int, processes: int) -> str:
    return f"for {minutes:g} minutes, from seed {first_seed} on, {processes} at a time"


def chaos_progress(checks: int, seconds_left: float) -> str:
    return f"{checks:,} checks, about {seconds_left:.0f} s left"


def chaos_closing_lines(run: Run, page: Path) -> list[str]:
    table = [_format_row(row) for row in _technique_rows(run)]
    return ["", *table, "", *_report_and_verdict(run, page)]


def known_failures_table(names: Iterable[str]) -> list[str]:
    """Format the table for pyproject.toml that marks these ``FILE::TECHNIQUE`` names as known failures."""
    lines = ["[tool.fencepost.known]"]
    for name in names:
        key = json.dumps(name, ensure_ascii=False)  # such a JSON string is also a TOML string
        lines.append(f'{key} = "here goes a link to the issue"')
    return lines


def _technique_rows(run: Run) -> list[Row]:
    return tabulate(outcome for outcome in run.outcomes if not outcome.is_unjudged)


def _format_row(row: Row) -> str:
    return f"{row.technique:<11} {row.label:<9} {row.seconds:>5.1f} s  {row.description}"


def _report_and_verdict(run: Run, page: Path) -> list[str]:
    return [f"report   {page}", f"verdict: {verdict_with_caveats(run.verdict, _technique_rows(run))}"]


def _warning_lines(outcomes: Sequence[Outcome]) -> list[str]:
    """Format one line for each file and violated clause. Warnings without clauses get one line per technique."""
    lines: dict[tuple[str, str], str] = {}
    for outcome in outcomes:
        result = outcome.result
        if result.status is not Status.WARNING:
            continue
        finding = result.finding or Finding()
        clauses = " ".join(clause.sentence for clause in finding.clauses)
        # Findings of several severities can share a clause, so show the more specific message for the milder ones.
        text = clauses if clauses and finding.severity == TOP_SEVERITY else result.message
        lines.setdefault((outcome.file, clauses or outcome.check.technique), f"  {outcome.file}: {text}")
    if not lines:
        return []
    count = "1 piece of advice" if len(lines) == 1 else f"{len(lines):,} pieces of advice"
    return ["", f"{count}, without effect on the verdict; the report has reasons and programs:", *lines.values()]

"""The section at the end of pytest's output."""

from collections.abc import Iterable, Iterator, Sequence

from rich.text import Text

from fencepost.base.text import one_line
from fencepost.findings import styles
from fencepost.findings.layout import INDENT, Level, Remark, diagnostic_lines, error_lines, heading_lines
from fencepost.findings.paths import relative_path
from fencepost.web.reporting import page
from fencepost.web.reporting.causes import Cause, Group, fold
from fencepost.web.reporting.coverage import EndpointsByReason, describe_explorations
from fencepost.web.reporting.presentation import (
    advice_on_obstacles,
    describe_entry,
    describe_found,
    describe_settings,
    diagnostic_of,
    dismissals_of,
    member_label,
    members_heading,
    place_of,
    remarks_of,
    rows_on_choices,
    skipped_heading,
    unstaged_pairs,
)
from fencepost.web.reporting.report import Report, abridged

MAX_REASONS = 8
MAX_COLUMN_WIDTH = 40
LABEL_WIDTH = len("examined: ")


def summary_lines(report: Report, width: int | None = None) -> list[Text]:
    """Return the findings, and then the summary, which is what remains on the screen."""
    lines: list[Text] = []
    for paragraph in _paragraphs(report, width):
        if paragraph:
            lines += [Text(), *paragraph]
    return lines[1:]


def _paragraphs(report: Report, width: int | None) -> Iterator[list[Text]]:
    verbose = report.options.verbose
    coverage = report.coverage
    problems = [error_lines(problem, width) for problem in report.problems]
    if report.breakdown:  # it qualifies all that follows
        yield problems.pop(0)
    for group in report.groups:
        yield _group_lines(report, group, Level.ERROR, width)
    if verbose:
        for group in fold(report.notes):
            yield _group_lines(report, group, Level.WARNING, width)
        for cause in report.accepted:
            yield heading_lines(cause.worst.diagnostic, Level.KNOWN, width, code=cause.worst.symptom)
        yield _reason_lines("dismissed:", dismissals_of(report), width, verbose=True)
        yield _examined_lines(report, width)
        for competition, reasons in coverage.skipped.items():
            yield _reason_lines(f"{skipped_heading(competition)}:", reasons, width, verbose=True)
        yield _reason_lines("pairs that could not be staged:", unstaged_pairs(report), width, verbose=True)
    advice = advice_on_obstacles(report)
    yield [
        *_reason_lines("not examined:", coverage.not_examined, width, verbose=verbose),
        *_reason_lines("only partly examined:", coverage.partly_examined, width, verbose=verbose),
        *(Remark("help", advice).lines(width) if advice else []),
    ]
    yield _stale_lines(report, width)
    yield _labeled(Text("caveat: ", styles.CAUTION), sorted(report.results.caveats), width)
    yield _closing_lines(report, width)
    yield [line for lines in problems for line in lines]


def _group_lines(report: Report, group: Group, level: Level, width: int | None) -> list[Text]:
    remarks = remarks_of(report, group, verbose=report.options.verbose)
    lines = diagnostic_lines(diagnostic_of(group), level, width=width, remarks=remarks, code=group.worst.symptom)
    lines += _reproduction_lines(report, group.causes[0])
    if group.is_folded:
        lines += [Text(), *_member_lines(report, group)]
    return lines


def _reproduction_lines(report: Report, cause: Cause) -> list[Text]:
    """Return the lines that say how to reproduce a cause. They are never wrapped, so that they can be copied."""
    lines = []
    if file := report.regression_files.get(cause):
        lines += Remark("regression test", relative_path(file.path)).lines()
    return lines + Remark("reproduce", report.rerun_command(cause.worst)).lines()


def _member_lines(report: Report, group: Group) -> list[Text]:
    verbose = report.options.verbose
    hint = "" if verbose else " (-v shows their tests)"
    lines = [Text.assemble(INDENT, (members_heading(group), styles.STRONG), hint, ":")]
    labels = {cause: member_label(group, cause, verbose=verbose) for cause in group.causes[1:]}
    widths = [min(max(map(len, column)), MAX_COLUMN_WIDTH) for column in zip(*labels.values(), strict=True)]
    for cause, label in labels.items():
        cells = [text.ljust(width) for text, width in zip(label, widths, strict=True)]
        lines.append(Text(INDENT * 2 + "  ".join([*cells, place_of(cause)]).rstrip()))
        if verbose:
            lines += [Text.assemble(INDENT * 2, line) for line in _reproduction_lines(report, cause)]
    return lines


def _examined_lines(report: Report, width: int | None) -> list[Text]:
    texts = [
        f"{name}: {describe_explorations(report.results.endpoints[name].explorations)}"
        for name in report.coverage.examined
    ]
    return _section("examined:", texts, width)


def _reason_lines(heading: str, reasons: EndpointsByReason, width: int | None, *, verbose: bool) -> list[Text]:
    texts = [f"{reason}: {abridged(names, verbose=verbose)}" for reason, names in reasons.items()]
    if not verbose and len(texts) > MAX_REASONS + 1:
        texts[MAX_REASONS:] = [f"and {len(texts) - MAX_REASONS:,} more reasons (-v shows them)"]
    return _section(heading, texts, width)


def _stale_lines(report: Report, width: int | None) -> list[Text]:
    heading = f"stale in {relative_path(report.options.accepted_path)} (--fencepost-accept removes these):"
    return _section(heading, [describe_entry(entry) for entry in report.acceptance.stale_entries()], width)


def _section(heading: str, texts: Sequence[str], width: int | None) -> list[Text]:
    if not texts:
        return []
    return [Text(heading, styles.STRONG), *_labeled(Text(f"{INDENT}- "), texts, width)]


def _labeled(label: Text, texts: Iterable[str], width: int | None) -> list[Text]:
    return [line for text in texts for line in styles.hanging(label, one_line(text), width)]


def _hint_at_details(report: Report) -> str:
    if report.notes:
        return f"; {page.FILE_NAME} or -v shows the notes"
    return f"; {page.FILE_NAME} or -v says why" if report.coverage.dismissed else ""


def _closing_lines(report: Report, width: int | None) -> list[Text]:
    def row(label: str, text: str, style: str = "") -> list[Text]:
        return styles.hanging(Text(f"{label}:".ljust(LABEL_WIDTH)), one_line(text), width, style)

    options, coverage = report.options, report.coverage
    lines = row("examined", coverage.endpoints_phrase)
    for label, text in rows_on_choices(report):
        lines += row(label, text)
    if coverage.examined:
        hint = "" if options.verbose else _hint_at_details(report)
        lines += row("explored", describe_explorations(coverage.explorations))
        if coverage.skipped:
            lines += row(
                "skipped", coverage.skipped_phrase + ("" if options.verbose else f"; {page.FILE_NAME} or -v says why")
            )
        lines += row("settings", describe_settings(report))
        lines += row("found", describe_found(report) + hint, styles.BAD if report.failing else "")
    if coverage.examined and not report.errors:
        lines.append(Text("report:".ljust(LABEL_WIDTH) + relative_path(options.directory / page.FILE_NAME)))
    if report.update:
        lines += row("accepted", report.update)
    elif report.can_accept_endpoints:
        lines += row("help", "fix the errors, accept them with --fencepost-accept, or use --fencepost-exclude")
    elif report.failing and report.is_complete and not options.accept:
        lines += row("help", "fix the findings, or accept them with --fencepost-accept")
    return lines

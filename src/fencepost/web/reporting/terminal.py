"""The section at the end of pytest's output."""

from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import replace

from rich.text import Text

from fencepost.base.text import one_line
from fencepost.findings import styles
from fencepost.findings.diagnostics import Diagnostic, Entry, Role
from fencepost.findings.layout import INDENT, Level, Remark, compact_lines, diagnostic_lines, error_lines, heading_lines
from fencepost.findings.paths import relative_path
from fencepost.web.data.findings import Finding
from fencepost.web.reporting import page
from fencepost.web.reporting.causes import Cause, kind_of
from fencepost.web.reporting.coverage import EndpointsByReason, describe_explorations
from fencepost.web.reporting.durations import describe_durations
from fencepost.web.reporting.presentation import (
    advice_on_obstacles,
    count_of_others,
    describe_entry,
    describe_found,
    describe_settings,
    dismissals_of,
    place_of,
    remarks_of,
    remarks_on_other_parts,
    rows_on_choices,
    skipped_heading,
    unstaged_pairs,
)
from fencepost.web.reporting.report import Report, abridged

MAX_REASONS = 8
MAX_TIMELINES = 3
MAX_NOTES_OF_A_KIND = 2
"""How many functions with the same kind of note get a line each. Any more share one."""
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
    yield from _full_findings(report, width) if verbose else _short_findings(report, width)
    if verbose:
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


def _short_findings(report: Report, width: int | None) -> Iterator[list[Text]]:
    """Yield a paragraph for each of the worst errors, one for all other errors, and one for the notes."""
    errors = report.newly_accepted or report.failing
    for cause in errors[:MAX_TIMELINES]:
        yield _short_lines(report, cause, width, has_timeline=True)
    others = errors[MAX_TIMELINES:]
    yield [line for cause in others for line in _short_lines(report, cause, width, has_timeline=False)]
    yield [line for cause in report.old for line in _old_lines(cause, width)]
    yield [line for causes in _listed_notes(report) for line in _note_lines(causes, width)]


def _short_lines(report: Report, cause: Cause, width: int | None, *, has_timeline: bool) -> list[Text]:
    finding = cause.worst
    diagnostic = _with_timeline(finding, finding.short_timeline if has_timeline else ())
    remarks = [*remarks_of(report, cause, finding, verbose=False), *remarks_on_other_parts(report, cause)]
    lines = compact_lines(diagnostic, width=width, remarks=remarks, code=finding.symptom)
    return lines + _reproduction_lines(report, finding, has_file=has_timeline)


def _listed_notes(report: Report) -> list[list[Cause]]:
    """Return the functions that share each line, as when many views inherit one race from a library.

    A note in code that a pull request has changed never goes into the line of an old one.
    """
    causes = [cause for cause in _not_shown(report.notes, report) if cause.worst.is_listed]
    kinds = {cause: (kind_of(cause.worst), report.is_changed(cause)) for cause in causes}
    counts = Counter(kinds.values())
    lines: dict[Hashable, list[Cause]] = {}
    for cause, kind in kinds.items():
        lines.setdefault(kind if counts[kind] > MAX_NOTES_OF_A_KIND else cause, []).append(cause)
    return list(lines.values())


def _note_lines(causes: Sequence[Cause], width: int | None) -> list[Text]:
    """Return the worst note of these functions. It is never cut off, since its consequence comes last."""
    first, *alike = causes
    finding = first.worst
    label = f"{Level.NOTE}[{finding.symptom}]:"
    text = f"{label} {place_of(finding)}: {one_line(finding.diagnostic.message)}"
    if alike:
        endpoints = list(dict.fromkeys(one_line(cause.worst.guilty[0]) for cause in alike))
        text += f"; likewise at {abridged(endpoints)}"
    text += count_of_others([finding, *(part for cause in causes for part in cause.parts[1:])])
    lines = [Text(line) for line in (styles.wrap(text, width, hanging_indent=len(INDENT)) if width else [text])]
    lines[0].stylize(Level.NOTE.style, 0, len(label))
    return lines


def _old_lines(cause: Cause, width: int | None) -> list[Text]:
    return heading_lines(cause.worst.diagnostic, Level.OLD, width, code=cause.worst.symptom)


def _full_findings(report: Report, width: int | None) -> Iterator[list[Text]]:
    for cause in [*(report.newly_accepted or report.failing), *report.old, *_not_shown(report.notes, report)]:
        level = Level.ERROR if report.is_error(cause.worst) else Level.NOTE
        if cause in report.old:
            level = Level.OLD
        for finding in cause.parts:
            lines = diagnostic_lines(
                _with_timeline(finding, finding.diagnostic.timeline),
                level if finding is cause.worst else Level.ALSO,
                width=width,
                remarks=remarks_of(report, cause, finding, verbose=True),
                code=finding.symptom,
            )
            yield lines + _reproduction_lines(report, finding, has_file=True)
    for cause in _not_shown(report.accepted, report):
        yield heading_lines(cause.worst.diagnostic, Level.KNOWN, width, code=cause.worst.symptom)


def _not_shown(causes: Iterable[Cause], report: Report) -> list[Cause]:
    """Leave out the causes that are printed as a part of what the run has just accepted."""
    return [cause for cause in causes if not any(cause.worst in each.findings for each in report.newly_accepted)]


def _with_timeline(finding: Finding, timeline: Sequence[Entry]) -> Diagnostic:
    """Return the diagnostic with this timeline. The endpoints of a pair go into a legend, to leave room for the SQL."""
    diagnostic = finding.diagnostic
    if len(finding.endpoints) == 1 or not timeline:
        return replace(diagnostic, timeline=timeline)
    return replace(diagnostic, actors=["A", "B"], timeline=[Entry(Role.NOTE, "; ".join(diagnostic.actors)), *timeline])


def _reproduction_lines(report: Report, finding: Finding, *, has_file: bool) -> list[Text]:
    """Return the lines that say how to reproduce a finding. They are never wrapped, so that they can be copied."""
    lines = []
    if has_file and (file := report.regression_file_of(finding)):
        lines += Remark("regression test", relative_path(file.path)).lines()
    return lines + Remark("reproduce", report.rerun_command(finding)).lines()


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


def _rows_on_depth(report: Report) -> Iterator[tuple[str, str]]:
    """Yield the rows that say how far the search went. By default, only a search that was cut short gets one."""
    coverage = report.coverage
    if coverage.examined and report.options.verbose:
        yield "explored", describe_explorations(coverage.explorations)
        if coverage.skipped:
            yield "skipped", coverage.skipped_phrase
        yield "settings", describe_settings(report)
    elif coverage.shallow_phrase:
        yield "explored", coverage.shallow_phrase


def _closing_lines(report: Report, width: int | None) -> list[Text]:
    def row(label: str, text: str, style: str = "") -> list[Text]:
        return styles.hanging(Text(f"{label}:".ljust(LABEL_WIDTH)), one_line(text), width, style)

    options, coverage = report.options, report.coverage
    lines = row("examined", coverage.endpoints_phrase)
    for label, text in (*rows_on_choices(report), *_rows_on_depth(report)):
        lines += row(label, text)
    for text in describe_durations(report):
        lines += row("slow", text)
    has_results = coverage.examined or report.results.pairs.raced  # a shard may have only pairs
    if has_results:
        lines += row("found", describe_found(report), styles.BAD if report.failing else "")
    if has_results and not report.errors:
        hint = "" if options.verbose else f" (or {options.command.verbose_flag}) has details"
        lines.append(Text("report:".ljust(LABEL_WIDTH) + relative_path(options.directory / page.FILE_NAME) + hint))
    if report.update:
        lines += row("accepted", report.update)
    elif report.can_accept_endpoints:
        lines += row("help", "fix the errors, accept them with --fencepost-accept, or use --fencepost-exclude")
    elif report.failing and report.is_complete and not options.accept:
        lines += row("help", "fix the findings, or accept them with --fencepost-accept")
    return lines

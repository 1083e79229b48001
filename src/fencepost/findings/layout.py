"""Lays out a finding as text, in the manner of the Rust compiler.

``width`` is that of the terminal. If there is none, sentences are not wrapped, so that they can be searched for, and
the timeline and the difference get a fixed width.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum

from rich.cells import cell_len
from rich.text import Text

from fencepost.base.text import ELLIPSIS, one_line
from fencepost.findings import styles
from fencepost.findings.columns import timeline_lines
from fencepost.findings.diagnostics import Diagnostic, Difference, Excerpt, Location
from fencepost.findings.differences import Segment, compare_values, elide
from fencepost.findings.paths import short_path

INDENT = "  "
MAX_EXPECTED_VALUES = 3
MAX_VALUE_WIDTH = 240
COMPACT_WIDTH = 120
"""The width of a compact timeline in files and pipes."""


class Level(StrEnum):
    """The word with which a heading starts."""

    ERROR = "error"
    WARNING = "warning"
    NOTE = "note"
    KNOWN = "known"
    OLD = "old"
    ALSO = "also"
    """A further outcome of the finding above."""

    @property
    def style(self) -> str:
        return styles.BAD if self is Level.ERROR else styles.CAUTION


@dataclass(frozen=True)
class Remark:
    """A labeled line below the timeline, such as ``note: ...``."""

    label: str
    text: str

    def lines(self, width: int | None = None) -> list[Text]:
        style = styles.HELP if self.label == "help" else styles.STRONG
        return styles.hanging(Text(f"{INDENT}{self.label}: ", style), one_line(self.text), width)


def help_remark(diagnostic: Diagnostic) -> Remark:
    """Return the usual fix, and the command that says more."""
    explain = f"fencepost explain {diagnostic.kind}"
    return Remark("help", f"{diagnostic.help} ({explain})" if diagnostic.help else f"see `{explain}`")


def diagnostic_lines(
    diagnostic: Diagnostic,
    level: Level = Level.ERROR,
    *,
    width: int | None = None,
    remarks: Sequence[Remark],
    code: str = "",
) -> list[Text]:
    """Lay out the heading, the source line, the timeline and the difference, followed by these remarks."""
    diagnostic = diagnostic.printable()
    lines = heading_lines(diagnostic, level, width, code=code)
    lines += _source_lines(diagnostic)
    if diagnostic.timeline:
        lines += [Text(), *timeline_lines(diagnostic, width or styles.PLAIN_WIDTH)]
    closing = _difference_lines(diagnostic.difference, width or styles.PLAIN_WIDTH) if diagnostic.difference else []
    for remark in remarks:
        closing += remark.lines(width)
    if diagnostic.timeline and closing:
        lines.append(Text())
    return lines + closing


def compact_lines(diagnostic: Diagnostic, *, width: int | None, remarks: Sequence[Remark], code: str) -> list[Text]:
    """Lay out an error with one line for each of its parts. The source is shown only along with a timeline."""
    diagnostic = diagnostic.printable()
    lines = heading_lines(diagnostic, Level.ERROR, width, code=code)
    if diagnostic.timeline:
        for excerpt in diagnostic.listing:
            label = f"  <- {_label_of(excerpt, diagnostic)}" if excerpt.label else ""
            lines.append(Text.assemble(_numbered(excerpt.location, diagnostic), (label, styles.MARGIN)))
        lines += timeline_lines(diagnostic, width or COMPACT_WIDTH, is_stacked=True)
    if difference := diagnostic.difference:
        actual, expected = compare_values(difference)
        sentence = _sentence(difference, actual, expected)
        if sentence.cell_len > (width or COMPACT_WIDTH):
            sentence = _sentence(difference, elide(actual), [elide(value) for value in expected])
        lines.append(sentence)
    return lines + [line for remark in remarks for line in remark.lines(width)]


def heading_lines(diagnostic: Diagnostic, level: Level, width: int | None = None, *, code: str = "") -> list[Text]:
    """Return the kind, or ``code`` in its place, and the message, followed by the location if there is one."""
    label = Text(f"{level}[{code or diagnostic.kind}]: ", level.style)
    lines = styles.hanging(label, one_line(diagnostic.message), width, styles.STRONG)
    if location := diagnostic.location:
        arrow = f"{_gutter(diagnostic)}--> "
        lines.append(Text.assemble((arrow, styles.MARGIN), describe_location(location)))
    return lines


def error_lines(message: str, width: int | None = None) -> list[Text]:
    """Lay out an error that is not a finding."""
    return styles.hanging(Text(f"{Level.ERROR}: ", Level.ERROR.style), one_line(message), width, styles.STRONG)


def describe_location(location: Location) -> str:
    return one_line(f"{short_path(location.path)}:{location.line} in {location.function}")


def _gutter(diagnostic: Diagnostic) -> str:
    """Return as many spaces as the longest line number takes up."""
    locations = [diagnostic.location, *(excerpt.location for excerpt in diagnostic.excerpts)]
    return " " * max(len(INDENT), *(len(str(each.line)) if each else 0 for each in locations))


def _source_lines(diagnostic: Diagnostic) -> list[Text]:
    gutter = _gutter(diagnostic)
    margin = Text(f"{gutter} |", styles.MARGIN)
    lines = []
    for excerpt in diagnostic.listing:
        lines.append(_numbered(excerpt.location, diagnostic))
        if excerpt.label:
            lines.append(Text(f"{gutter} | ^ {_label_of(excerpt, diagnostic)}", styles.MARGIN))
    return [margin, *lines, margin.copy()] if lines else []


def _numbered(location: Location, diagnostic: Diagnostic) -> Text:
    return Text.assemble((f"{location.line:>{len(_gutter(diagnostic))}} | ", styles.MARGIN), location.source)


def _label_of(excerpt: Excerpt, diagnostic: Diagnostic) -> str:
    """Return the label of a line. One of another function than that in the heading says where it is."""
    is_near = diagnostic.location is not None and excerpt.location.is_in_function_of(diagnostic.location)
    return excerpt.label if is_near else f"{excerpt.label} ({describe_location(excerpt.location)})"


def _sentence(difference: Difference, actual: Sequence[Segment], expected: Iterable[Sequence[Segment]]) -> Text:
    sentence = Text.assemble(INDENT, difference.subject, " ", _highlight(actual, styles.BAD))
    for index, value in enumerate(expected):
        sentence.append(" or " if index else f"; {difference.reference} ")
        sentence.append(_highlight(value, styles.GOOD))
    return sentence


def _difference_lines(difference: Difference, width: int) -> list[Text]:
    """Return one sentence if it fits, and otherwise the values below each other."""
    actual, expected = compare_values(difference)
    sentence = _sentence(difference, actual, expected)
    if sentence.cell_len <= width or not expected:
        return [sentence]

    label_width = max(cell_len(difference.subject), cell_len(difference.reference), len("or"))
    lines = _value_lines(_right_aligned(difference.subject, label_width), actual, styles.BAD, width)
    for index, value in enumerate(expected[:MAX_EXPECTED_VALUES]):
        label = "or" if index else difference.reference
        lines += _value_lines(_right_aligned(label, label_width), value, styles.GOOD, width)
    if omitted := len(expected[MAX_EXPECTED_VALUES:]):
        lines.append(Text(f"{_right_aligned('or', label_width)}({omitted:,} more)"))
    return lines


def _right_aligned(label: str, width: int) -> str:
    return f"{INDENT}{' ' * (width - cell_len(label))}{label} "


def _value_lines(label: str, segments: Sequence[Segment], style: str, width: int) -> list[Text]:
    """Return a labeled value, and a line of carets below the parts that differ if that helps to find them."""
    room = width - cell_len(label)
    if sum(cell_len(segment.text) for segment in segments) > room:
        segments = elide(segments)
    value = _highlight(segments, style)
    if value.cell_len > MAX_VALUE_WIDTH:
        value.truncate(MAX_VALUE_WIDTH - len(ELLIPSIS))
        value.append(ELLIPSIS)
    lines = [Text.assemble(label, value)]
    carets = "".join(("^" if segment.differs else " ") * cell_len(segment.text) for segment in segments)
    if "^" in carets and " " in carets and len(carets) <= min(room, MAX_VALUE_WIDTH):
        lines.append(Text.assemble(" " * cell_len(label), (carets.rstrip(), style)))
    return lines


def _highlight(segments: Iterable[Segment], style: str) -> Text:
    return Text.assemble(*((segment.text, style if segment.differs else "") for segment in segments))

"""Lays out the timeline of a diagnostic, with time running downward and a column for each actor.

There are three arrangements, and the first one that fits is used:

1. Each column has its locations next to its text, and nothing is wrapped.
2. The locations share a column on the right, and long text is wrapped.
3. All actors share one column, and the left margin names the actor whenever it changes.
"""

from collections.abc import Iterator, Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass
from pathlib import Path

from rich.cells import cell_len, set_cell_size
from rich.text import Text

from fencepost.base.text import ELLIPSIS, one_line
from fencepost.findings import styles
from fencepost.findings.diagnostics import Diagnostic, Entry, Role
from fencepost.findings.paths import short_path

LEFT_MARGIN = 4
INDENT = 2  # for what happens within a call, and for the continuation of a wrapped line
COLUMN_GAP = 4
LOCATION_GAP = 2
MIN_COLUMN_WIDTH = 24  # narrower columns would make SQL unreadable
MAX_LINES_PER_ENTRY = 4

_ROLE_STYLES = {
    Role.CALL: styles.STRONG,
    Role.ACCESS: "",
    Role.FAULT: styles.FAULT,
    Role.RESULT: "",
    Role.NOTE: styles.FAINT,
}


@dataclass(frozen=True)
class Cell:
    """An entry of a timeline in the form in which all reports show it."""

    role: Role
    actor: int | None
    text: str
    location: str
    """A short location such as ``settings.py:12``, or an empty string."""

    @property
    def indent(self) -> int:
        return 0 if self.role is Role.CALL or self.actor is None else INDENT

    @property
    def width(self) -> int:
        return self.indent + cell_len(self.text)


@dataclass(frozen=True)
class _Column:
    start: int
    width: int
    location_start: int


def timeline_cells(diagnostic: Diagnostic) -> list[Cell]:
    """Return the entries of the timeline. A location has only as much of its path as tells it from the others."""
    locations = [diagnostic.location, *(entry.location for entry in diagnostic.timeline)]
    paths = {location.path for location in locations if location}
    names = {path: _distinct_end(path, paths - {path}) for path in paths}
    cells = []
    for entry in diagnostic.timeline:
        location = f"{names[entry.location.path]}:{entry.location.line}" if entry.location else ""
        cells.append(Cell(entry.role, entry.actor, _marked_text(entry), location))
    return cells


def _distinct_end(path: str, others: AbstractSet[str]) -> str:
    parts = Path(short_path(path)).parts
    for length in range(1, len(parts)):
        if all(Path(other).parts[-length:] != parts[-length:] for other in others):
            return str(Path(*parts[-length:]))
    return short_path(path)


def timeline_headings(diagnostic: Diagnostic) -> dict[int, str]:
    """Return the name of each actor that appears in the timeline, by its index."""
    active = {entry.actor for entry in diagnostic.timeline}
    return {actor: one_line(name) for actor, name in enumerate(diagnostic.actors) if actor in active}


def timeline_lines(diagnostic: Diagnostic, width: int, *, is_stacked: bool = False) -> list[Text]:
    """Lay out the timeline in lines of at most ``width`` cells, unless that leaves too little room for any text."""
    cells = timeline_cells(diagnostic)
    headings = timeline_headings(diagnostic)
    columns = _unwrapped_columns(cells, headings, width) or _wrapped_columns(cells, headings, width)
    if is_stacked or not columns:
        return _stacked_lines(cells, headings, width)

    heading_line = Text()
    for actor, column in columns.items():
        _append_at(heading_line, column.start, headings[actor], styles.MARGIN)
    lines = [heading_line]
    for cell in cells:
        column = _spanning_column(cell, width) if cell.actor is None else columns[cell.actor]
        lines += _cell_lines(cell, column)
    return lines


def _marked_text(entry: Entry) -> str:
    text = entry.text.replace("\t", " ")
    if entry.role is Role.FAULT:
        return f">> {text} <<"
    if entry.role is Role.NOTE:
        return f"({text})"
    return text


def _unwrapped_columns(cells: Sequence[Cell], headings: Mapping[int, str], width: int) -> dict[int, _Column] | None:
    columns = {}
    start = LEFT_MARGIN
    for actor, heading in headings.items():
        own_cells = [cell for cell in cells if cell.actor == actor]
        offset = max((cell.width for cell in own_cells if cell.location), default=0) + LOCATION_GAP
        widths = [offset + cell_len(cell.location) if cell.location else cell.width for cell in own_cells]
        column_width = max(cell_len(heading), *widths)
        if start + column_width > width:
            return None
        columns[actor] = _Column(start, column_width, start + offset)
        start += column_width + COLUMN_GAP
    return columns


def _wrapped_columns(cells: Sequence[Cell], headings: Mapping[int, str], width: int) -> dict[int, _Column] | None:
    wanted = {
        actor: max(cell_len(heading), *(cell.width for cell in cells if cell.actor == actor))
        for actor, heading in headings.items()
    }
    gaps = COLUMN_GAP * (len(wanted) - 1)
    granted = _share(width - LEFT_MARGIN - gaps - _room_for_locations(cells), wanted)
    location_start = LEFT_MARGIN + sum(granted.values()) + gaps + LOCATION_GAP
    columns = {}
    start = LEFT_MARGIN
    for actor, heading in headings.items():
        if granted[actor] < max(cell_len(heading), min(wanted[actor], MIN_COLUMN_WIDTH)):
            return None
        columns[actor] = _Column(start, granted[actor], location_start)
        start += granted[actor] + COLUMN_GAP
    return columns


def _share(room: int, wanted: Mapping[int, int]) -> dict[int, int]:
    """Divide the room equally, and give whatever a narrow column does not need to the wider ones."""
    granted: dict[int, int] = {}
    for actor in sorted(wanted, key=wanted.__getitem__):
        granted[actor] = min(wanted[actor], room // (len(wanted) - len(granted)))
        room -= granted[actor]
    return granted


def _stacked_lines(cells: Sequence[Cell], headings: Mapping[int, str], width: int) -> list[Text]:
    heading_width = max(map(cell_len, headings.values()), default=0)
    start = LEFT_MARGIN + heading_width + LOCATION_GAP
    widest = max((cell.width for cell in cells if cell.actor is not None), default=0)
    text_width = min(widest, max(MIN_COLUMN_WIDTH, width - start - _room_for_locations(cells)))
    location_start = start + text_width + LOCATION_GAP
    lines: list[Text] = []
    previous_actor = None
    for cell in cells:
        if cell.actor is None:
            lines += _cell_lines(cell, _spanning_column(cell, width))
        else:
            heading = "" if cell.actor == previous_actor else headings[cell.actor]
            lines += _cell_lines(cell, _Column(start, text_width, location_start), heading)
        previous_actor = cell.actor
    return lines


def _spanning_column(cell: Cell, width: int) -> _Column:
    """Return the column for a cell that concerns all actors."""
    text_width = min(cell.width, max(MIN_COLUMN_WIDTH, width - LEFT_MARGIN - _room_for_locations([cell])))
    return _Column(LEFT_MARGIN, text_width, LEFT_MARGIN + text_width + LOCATION_GAP)


def _room_for_locations(cells: Sequence[Cell]) -> int:
    return max((LOCATION_GAP + cell_len(cell.location) for cell in cells if cell.location), default=0)


def _cell_lines(cell: Cell, column: _Column, heading: str = "") -> Iterator[Text]:
    first, *rest = _fit(cell.text, column.width - cell.indent)
    start = column.start + cell.indent
    style = _ROLE_STYLES[cell.role]
    line = Text()
    _append_at(line, LEFT_MARGIN, heading, styles.MARGIN)
    _append_at(line, start, first, style)
    _append_at(line, column.location_start, cell.location, styles.FAINT)
    yield line
    for text in rest:
        yield Text.assemble(" " * start, (text, style))


def _fit(text: str, width: int) -> list[str]:
    lines = styles.wrap(text, width, hanging_indent=INDENT)
    if len(lines) <= MAX_LINES_PER_ENTRY:
        return lines
    *kept, last = lines[:MAX_LINES_PER_ENTRY]
    return [*kept, set_cell_size(last, width - len(ELLIPSIS)).rstrip() + ELLIPSIS]


def _append_at(line: Text, position: int, text: str, style: str) -> None:
    if text:
        line.append(" " * (position - line.cell_len))
        line.append(text, style)

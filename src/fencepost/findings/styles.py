"""The colors of the terminal output, and helpers for styled lines.

A line is a ``rich.text.Text``. Its constructor does not interpret markup, so it can hold untrusted text. Color never
carries information that the characters do not.
"""

from collections.abc import Iterable

from rich.cells import cell_len, chop_cells
from rich.text import Text

from fencepost.base.text import printable

PLAIN_WIDTH = 100
"""The width of the layout in files and pipes."""
MIN_HANGING_WIDTH = 30

STRONG = "bold"
FAINT = "dim"
GOOD = "bold green"
CAUTION = "bold yellow"
BAD = "bold red"
MARGIN = "bold blue"
HELP = "bold cyan"
FAULT = "bold magenta"


def plain(lines: Iterable[Text]) -> str:
    """Join the lines without their styles, and make them safe to show."""
    return "\n".join(printable(line.plain) for line in lines)


def hanging(label: Text, text: str, width: int | None, style: str = "") -> list[Text]:
    """Put the text after the label. Wrap it with a hanging indent if there is a ``width`` that leaves room for that."""
    room = (width or 0) - label.cell_len
    first, *rest = wrap(text, room) if room >= MIN_HANGING_WIDTH else [text]
    indent = " " * label.cell_len
    return [Text.assemble(label, (first, style)), *(Text.assemble(indent, (line, style)) for line in rest)]


def wrap(text: str, width: int, *, hanging_indent: int = 0) -> list[str]:
    """Break text into lines of up to ``width`` terminal cells. Unlike ``textwrap``, this handles wide characters."""
    if cell_len(text) <= width:
        return [text]
    lines: list[str] = []
    for word in text.split():
        if lines and cell_len(f"{lines[-1]} {word}") <= width:
            lines[-1] += f" {word}"
            continue
        for piece in chop_cells(word, width - hanging_indent):
            lines.append(" " * hanging_indent + piece if lines else piece)
    return lines or [""]

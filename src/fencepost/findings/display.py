"""Writes to stdout: with color and a progress bar in a terminal, and as plain text anywhere else."""

import os
import time
from collections.abc import Hashable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import TextIO

from rich.console import Console
from rich.progress_bar import ProgressBar
from rich.segment import Segments
from rich.text import Text

from fencepost.base.text import printable
from fencepost.findings import styles

LOG_PROGRESS_INTERVAL_S = 10  # without a bar, each update is a new line
MAX_BAR_WIDTH = 30
MIN_BAR_WIDTH = 5
ERASE_LINE = "\r\x1b[K"
SO_FAR = "so far: "
HOW_TO_SEE_MORE = "the full report follows when the run ends, or when you press Ctrl-C"


@dataclass(frozen=True)
class Progress:
    text: str
    fraction: float | None = None
    """How much of the work is done, from 0 to 1. None if that is not known yet."""
    found: str = ""
    """What has been found so far, such as "2 bugs, 1 warning"."""
    headlines: Mapping[Hashable, str] = field(default_factory=dict)
    """A line on each of those bugs, by its cause. The full report has to wait, since later checks add to it."""
    hint: str = ""
    """Advice on the run. Only the first is printed."""


class Display:
    """The output of a command. Only one thread at a time may use it.

    ``rich`` only renders, and this class does the writing. Left to itself, ``rich`` would exit with status 1 on a
    broken pipe, which would mean that a bug was found, and would leave the cursor hidden if the process is killed.
    """

    def __init__(self, stream: TextIO, *, color: bool | None = None) -> None:
        """If ``color`` is None, the stream and the environment decide."""
        self._stream = stream
        is_capable = stream.isatty() and os.environ.get("TERM") != "dumb"
        has_color = _wants_color(default=is_capable) if color is None else color
        self.has_bar = is_capable and has_color
        self._console = Console(file=stream, color_system="standard" if has_color else None, no_color=False)
        self._is_bar_visible = False
        self._last_progress = time.monotonic()
        self._announced: set[Hashable] = set()
        self._has_hinted = False

    @property
    def width(self) -> int | None:
        """The width of the terminal, or None if the stream is not one."""
        return self._console.width if self._stream.isatty() else None

    def write(self, *lines: str | Text) -> None:
        """Print the lines, made printable, in place of the progress bar."""
        if lines:
            self._emit("".join(f"{self._render(line)}\n" for line in lines))

    def write_commands(self, commands: Iterable[str]) -> None:
        """Print commands for a CI runner, which ``write`` would escape."""
        self._emit("".join(f"{command}\n" for command in commands))

    def show_progress(self, progress: Progress) -> None:
        """Redraw the progress bar. Without a bar, print a line now and then."""
        if progress.hint and not self._has_hinted:
            self._has_hinted = True
            self.write(progress.hint)
        line = Text(progress.text)
        if progress.found:
            line.append("; ")
            line.append(f"found {progress.found}", styles.CAUTION)
        if self.has_bar:
            self.announce(progress.headlines)
            self._draw_bar(line, progress.fraction)
        elif time.monotonic() - self._last_progress >= LOG_PROGRESS_INTERVAL_S:
            self._last_progress = time.monotonic()
            self.announce(progress.headlines)
            self.write(line)

    def clear_progress(self) -> None:
        """Erase the progress bar, so that other code can print."""
        self._emit("")

    def announce(self, headlines: Mapping[Hashable, str]) -> None:
        """Print the headlines of the causes that are new."""
        for cause, headline in headlines.items():
            if cause not in self._announced:
                hint = "" if self._announced else f"; {HOW_TO_SEE_MORE}"
                self._announced.add(cause)
                self.write(Text.assemble((SO_FAR, styles.CAUTION), headline, (hint, styles.FAINT)))

    def _draw_bar(self, line: Text, fraction: float | None) -> None:
        room = self._console.width - 1  # a line that reaches the last column may wrap, and could then not be erased
        bar_width = min(MAX_BAR_WIDTH, room - line.cell_len - 1)
        bar = ""
        if fraction is not None and bar_width >= MIN_BAR_WIDTH:
            renderable = ProgressBar(
                total=1, completed=fraction, width=bar_width, style="bright_black", complete_style="cyan"
            )
            bar = self._capture(Segments(self._console.render(renderable))) + " "
        line.truncate(room)
        self._emit(bar + self._render(line), is_bar=True)

    def _render(self, line: str | Text) -> str:
        text = Text(line) if isinstance(line, str) else line.copy()
        text.rstrip()
        # Wrapping may have moved something to the start of a line that a CI runner would obey there.
        safe = printable(text.plain)
        if safe != text.plain or not (text.style or text.spans):
            return safe
        return self._capture(Segments(Text.assemble(text).render(self._console)))

    def _capture(self, segments: Segments) -> str:
        with self._console.capture() as capture:
            self._console.print(segments, end="", crop=False)
        return capture.get()

    def _emit(self, output: str, *, is_bar: bool = False) -> None:
        erase = ERASE_LINE if self._is_bar_visible else ""
        self._is_bar_visible = is_bar  # before writing, which Ctrl-C may interrupt
        self._stream.write(erase + output)
        self._stream.flush()


def _wants_color(*, default: bool) -> bool:
    """Follow https://no-color.org and https://force-color.org, in the same order as pytest."""
    if os.environ.get("NO_COLOR"):
        return False
    return bool(os.environ.get("FORCE_COLOR")) or default

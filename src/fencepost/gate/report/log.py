"""Collects the warnings and internal errors of a run."""

import platform
import threading
from datetime import UTC, datetime
from importlib import metadata
from pathlib import Path

from fencepost.base.notices import Notice, Topic
from fencepost.base.text import one_line, printable_lines

FILE_NAME = "internal-errors.log"


class NoticeLog:
    """Accepts notices from any thread, and keeps them until the main thread prints them.

    The traceback of an internal error goes to a file in the results directory at once, in case the run never finishes.
    """

    def __init__(self, results_directory: str | Path) -> None:
        self.warnings: list[str] = []
        self._path = Path(results_directory, FILE_NAME)
        self._seen: set[Notice] = set()
        self._unprinted: list[str] = []
        self._lock = threading.Lock()

    def add(self, notice: Notice) -> None:
        with self._lock:
            if notice in self._seen:  # all runners of a file send the same warnings
                return
            self._seen.add(notice)
            if notice.topic is Topic.INTERNAL_ERROR:
                self._add_internal_error(notice.text)
            elif notice.topic is Topic.ADVICE:  # a gap is a part of the results
                self._add_warning(notice.text)

    def take_unprinted(self) -> list[str]:
        """Return one line for each notice that was added since the last call."""
        with self._lock:
            lines = self._unprinted
            self._unprinted = []
        return lines

    def _add_warning(self, text: str) -> None:
        warning = one_line(text)
        self.warnings.append(warning)
        self._unprinted.append(f"warning: {warning}")

    def _add_internal_error(self, text: str) -> None:
        versions = f"Fencepost {metadata.version('fencepost')}, Python {platform.python_version()}"
        heading = f"--- {datetime.now(UTC):%Y-%m-%d %H:%M:%S} UTC, {versions}, {platform.platform()}"
        self._path.parent.mkdir(parents=True, exist_ok=True)
        # Always append: the next run must not erase an error that does not happen again.
        with self._path.open("a", encoding="utf-8") as file:
            print(heading, *printable_lines([text]), sep="\n", file=file)

        where = text.partition("\n")[0]
        self._unprinted.append(one_line(f"note: internal error {where}; the traceback is in {self._path}"))

"""The warnings and internal errors of a run."""

import platform
import queue
import threading
from datetime import UTC, datetime
from importlib import metadata
from pathlib import Path

from fencepost.notices import Notice, Topic
from fencepost.text import one_line, printable_lines

INTERNAL_ERRORS = "internal-errors.log"


class Log:
    """Takes notices from any thread. An internal error is written to the results directory at once."""

    def __init__(self, results: str) -> None:
        self.warnings: list[str] = []
        self._file = Path(results, INTERNAL_ERRORS)
        self._seen: set[Notice] = set()
        self._lock = threading.Lock()
        self._unprinted = queue.SimpleQueue[str]()

    def add(self, notice: Notice) -> None:
        with self._lock:
            if notice in self._seen:  # each runner of a file sends the same warnings
                return
            self._seen.add(notice)
            if notice.topic is Topic.INTERNAL_ERROR:
                self._append(notice.text)
                where = notice.text.partition("\n")[0]
                self._unprinted.put(one_line(f"unexpected error {where}; the traceback is in {self._file}"))
            else:
                self.warnings.append(one_line(notice.text))
                self._unprinted.put(f"warning: {self.warnings[-1]}")

    def new_lines(self) -> list[str]:
        """What has not been printed yet. Only one thread may ask."""
        return [self._unprinted.get() for _ in range(self._unprinted.qsize())]

    def _append(self, text: str) -> None:
        """The file is never truncated: the next run must not erase an error that does not come back."""
        versions = f"Fencepost {metadata.version('fencepost')}, Python {platform.python_version()}"
        heading = f"--- {datetime.now(UTC):%Y-%m-%d %H:%M:%S} UTC, {versions}, {platform.platform()}"
        self._file.parent.mkdir(parents=True, exist_ok=True)
        with self._file.open("a", encoding="utf-8") as file:
            print(heading, *printable_lines([text]), sep="\n", file=file)

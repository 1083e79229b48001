"""Connects the reports to pytest's terminal."""

from contextlib import AbstractContextManager
from typing import Any, TextIO, cast

import pytest

from fencepost.base.patching import patched
from fencepost.base.text import counted
from fencepost.findings.display import Display
from fencepost.web.reporting.report import Report
from fencepost.web.reporting.verdict import Status


class _Stream:
    """As much of a text file as ``Display`` needs. It writes through pytest, which others may be listening to."""

    def __init__(self, config: pytest.Config, reporter: Any) -> None:
        self._writer = config.get_terminal_writer()
        self._is_terminal = bool(reporter.isatty)
        self._end_column = 0
        """Where pytest takes the last text of this stream to have ended."""

    def isatty(self) -> bool:
        return self._is_terminal

    def write(self, text: str) -> None:
        if not text:
            return
        if self._writer.width_of_current_line not in (0, self._end_column):  # it has the dots of the last tests
            self._writer.line()
        self._writer.write(text)
        self._end_column = self._writer.width_of_current_line

    def flush(self) -> None:
        self._writer.flush()


def display_for(config: pytest.Config, reporter: Any) -> Display:
    return Display(cast("TextIO", _Stream(config, reporter)), color=config.get_terminal_writer().hasmarkup)


def amended_last_line(reporter: Any, report: Report) -> AbstractContextManager[None]:
    """Keep pytest's last line from being a green "12 passed" if the run does not pass. There is no hook for that."""
    build = reporter.build_summary_stats_line

    def build_amended() -> tuple[list[tuple[str, dict[str, bool]]], str]:
        parts, main_color = build()
        if report.status is Status.PASSED:
            return parts, main_color
        texts = [counted(len(report.failing), "fencepost finding")] if report.failing else []
        if report.status is Status.UNKNOWN:
            texts.append("fencepost inconclusive")
        return [*parts, *((text, {"red": True, "bold": True}) for text in texts)], "red"

    return patched(reporter, "build_summary_stats_line", build_amended)

"""Fixtures for writing reproducers and running them."""

import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path

import pytest

from fencepost.program import sqlite
from fencepost.reproducer.standalone import standalone
from fencepost.reproducer.writer import ReproducerWriter
from fencepost.storage.base import Dialect
from fencepost.target.functions import CloseStyle
from fencepost.target.source import module_at

SQLITE = Dialect("queue.db", sqlite, "database is locked")


@pytest.fixture
def writer_for(tmp_path: Path) -> Callable[..., ReproducerWriter]:
    """Return a function that imports source code as a check file, and returns a writer for it."""

    def make(source: str, dialect: Dialect = SQLITE, close_style: CloseStyle = CloseStyle.PLAIN) -> ReproducerWriter:
        path = tmp_path / "mine.py"
        path.write_text(source)
        return ReproducerWriter(module_at(path, "mine"), dialect, is_inferred=False, close_style=close_style)

    return make


@pytest.fixture
def output_of(tmp_path: Path) -> Callable[[Sequence[str]], str]:
    """Return a function that runs the standalone form of a reproducer, and returns what it prints."""

    def run(lines: Sequence[str]) -> str:
        command = [sys.executable, "-c", "\n".join(standalone(lines))]
        return subprocess.check_output(command, cwd=tmp_path, text=True, timeout=30)  # noqa: S603 - our own program

    return run

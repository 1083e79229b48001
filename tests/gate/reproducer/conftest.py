"""Fixtures for writing reproducers and running them."""

import inspect
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from fencepost.gate.reproducer.draft import Draft
from fencepost.gate.reproducer.standalone import standalone
from fencepost.gate.reproducer.writer import write_reproducer
from fencepost.gate.target.functions import CloseStyle
from fencepost.gate.target.operations import RESERVED_NAMES
from fencepost.gate.target.source import module_at
from fencepost.gate.target.target import Target
from fencepost.gate.violations.problems import Problem, WrongResult
from fencepost.gate.violations.timeline import TimelineStep, operations_in
from fencepost.gate.violations.violation import Violation
from fencepost.model.base import Model
from fencepost.program import sqlite
from fencepost.storage.base import ReproducerTools

FILES = ReproducerTools(tools=sqlite)


@pytest.fixture
def write(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[..., Draft]:
    """Return a function that imports source code as ``check_shop.py``, and writes a reproducer for some steps.

    By default, the problem is that the last call should have returned 0.
    """

    def fail(error: Exception, _context: str) -> None:
        raise error

    monkeypatch.setattr("fencepost.gate.reproducer.writer.post_internal_error", fail)

    def write_draft(
        source: str,
        steps: Sequence[TimelineStep],
        problem: Problem | None = None,
        *,
        dialect: ReproducerTools = FILES,
        close_style: CloseStyle = CloseStyle.NONE,
        **evidence: Any,
    ) -> Draft:
        path = tmp_path / "check_shop.py"
        path.write_text(source)
        module = module_at(path, "check_shop")
        model = Model()
        functions = [name for name, value in vars(module).items() if inspect.isfunction(value)]
        model.operations = [name for name in functions if name not in RESERVED_NAMES]
        storage = SimpleNamespace(dialect=lambda: dialect)
        target = Target(
            name="check_shop", module=module, model=model, storage=storage, instruments=None, close_style=close_style
        )
        problem = problem or WrongResult(operations_in(steps)[-1], (0,))
        return write_reproducer(Violation(problem, steps=steps, **evidence), target)

    return write_draft


@pytest.fixture
def output_of(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[[Sequence[str]], list[str]]:
    """Return a function that runs the standalone form of a reproducer, and returns the lines that it prints."""
    monkeypatch.setenv("TMPDIR", str(tmp_path.parent))  # a standalone reproducer ignores a long one

    def run(lines: Sequence[str]) -> list[str]:
        command = [sys.executable, "-c", "\n".join(standalone(lines))]
        output = subprocess.check_output(command, cwd=tmp_path, text=True, timeout=30)  # noqa: S603 - our own program
        return [" ".join(line.split()) for line in output.splitlines()]

    return run

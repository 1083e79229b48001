"""A handle that a copy of the process has, too."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from fencepost.runner import Check, Result, Runner

NOTES = """
import os
from pathlib import Path

class Notes:
    def __init__(self, path):
        self.path, self.owner = path, os.getpid()
        self.session = Path(path + ".session")
        self.session.touch()

    def add(self, text):
        if not self.session.exists():
            raise RuntimeError("closed")
        with open(self.path, "a") as file:
            file.write(text)

    def all(self):
        return Path(self.path).read_text() if os.path.exists(self.path) else ""

    def close(self):
        {}:
            self.session.unlink(missing_ok=True)
"""
MINE = """
from notes import Notes
FORKS = True
def open(path): return Notes(path)
def add(notes, text: str): notes.add(text)
def all(notes): return notes.all()
"""


def judged(folder: Path, close: str, part: str) -> Result:
    (folder / "notes.py").write_text(NOTES.format(close))
    (file := folder / "mine.py").write_text(MINE)
    with Runner(file) as runner:
        return runner.run(Check("forks", part, seed=1, effort=0.3))


def test_a_copy_that_closes_what_both_use_is_found(tmp_path: Path) -> None:
    found = judged(tmp_path, "if True", "add")
    assert found.verdict == "wrong"
    assert "in_a_copy(call)" in found.program


@pytest.mark.parametrize("part", ["add", "all", "at the same time"])
def test_a_handle_that_knows_its_process_is_right(tmp_path: Path, part: str) -> None:
    found = judged(tmp_path, "if os.getpid() == self.owner", part)
    assert (found.verdict, found.did["copies of the process"] > 0) == ("right", True)


def test_a_copy_may_have_something_to_do_first(tmp_path: Path) -> None:
    count = "\ndef add(notes, text: str):\n    if notes.owner != os.getpid(): raise RuntimeError\n    notes.add(text)\n"
    (tmp_path / "notes.py").write_text(NOTES.format("if os.getpid() == self.owner"))
    for forked, verdict in (("", "wrong"), ("def forked(notes): notes.owner = os.getpid()\n", "right")):
        (tmp_path / "mine.py").write_text("import os\n" + MINE + count + forked)
        with Runner(tmp_path / "mine.py") as runner:
            assert runner.run(Check("forks", "at the same time", seed=1)).verdict == verdict


def test_the_program_shows_it(tmp_path: Path) -> None:
    found = judged(tmp_path, "if True", "add")
    (tmp_path / "shown.py").write_text("\n".join(found.program))
    done = subprocess.run([sys.executable, "shown.py"], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "RuntimeError: closed" in done.stderr

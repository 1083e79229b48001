"""``fencepost try`` as a user calls it."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

BOX = """
import sqlite3

class Box:
    def __init__(self, size, path="box.db"):
        self.con = sqlite3.connect(path, isolation_level=None)
        self.con.execute("CREATE TABLE IF NOT EXISTS box (id INTEGER PRIMARY KEY, text)")

    def put(self, text: str): self.con.execute("INSERT INTO box (text) VALUES (?)", (text,))
    def get(self, block=True, *, newest: bool):
        which = "max" if newest else "min"
        return self.con.execute(f"DELETE FROM box WHERE id = (SELECT {which}(id) FROM box) RETURNING text").fetchone()
    def broken(self): return self.con.execute("SELECT * FROM nowhere")
    async def later(self): pass
    def call(self, function: type(sys)): pass
    def _own(self): pass
""".replace("import sqlite3\n", "import sqlite3\nimport sys\n", 1)


def tried(folder: Path, name: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "fencepost", "try", name]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)  # noqa: S603 - our own command


def test_a_draft_has_what_works_and_says_what_it_leaves_out(tmp_path: Path) -> None:
    (tmp_path / "box.py").write_text(BOX)
    done = tried(tmp_path, "box:Box")
    assert (done.returncode, done.stderr) == (0, "")
    lines = (tmp_path / "check_box.py").read_text().splitlines()
    assert "def open(path): return Box(path=path, size='a')" in lines
    assert "def get(it, newest=(True, False)): return it.get(newest=newest, block=False)" in lines
    assert [line for line in lines if "broken" in line or "later" in line or "_own" in line] == []
    for left_out in ("broken: always raises OperationalError", "later: a coroutine", "call: no example of function"):
        assert f"  {left_out}" in done.stdout
    assert "  ('a',)               after put('a'), get(True)" in done.stdout
    assert tried(tmp_path, "box:Box").stdout == "fencepost: check_box.py is there already\n"


@pytest.mark.parametrize("name", ["nowhere:Box", "box:Nothing", "box", "json:dumps", "fractions:Fraction"])
def test_what_gives_no_draft_is_told_in_a_line(tmp_path: Path, name: str) -> None:
    (tmp_path / "box.py").write_text(BOX)
    done = tried(tmp_path, name)
    assert (done.returncode, done.stderr, len(done.stdout.splitlines())) == (2, "", 1)
    assert [*tmp_path.glob("check_*")] == []

"""``fencepost try``."""

from types import ModuleType

import pytest

from fencepost.cli.drafting import draft_for
from fencepost.errors import ConfigError
from tests.cli.helpers import PLAIN_COMMAND, run

BOX = """
import sqlite3
import sys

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
"""


def draft(directory, class_name):
    return run(directory, *PLAIN_COMMAND, "try", class_name)


def test_a_draft_has_the_methods_that_work_and_explains_the_others(tmp_path):
    (tmp_path / "box.py").write_text(BOX)
    process = draft(tmp_path, "box:Box")
    assert (process.returncode, process.stderr) == (0, "")
    lines = (tmp_path / "check_box.py").read_text().splitlines()
    assert "def open(path): return Box(path=path, size='a')" in lines
    assert "def get(it, newest=(True, False)): return it.get(newest=newest, block=False)" in lines
    assert [line for line in lines if "broken" in line or "later" in line or "_own" in line] == []
    for left_out in ("broken: always raises OperationalError", "later: a coroutine", "call: no example of function"):
        assert f"  {left_out}" in process.stdout
    assert "  ('a',)               after put('a'), get(True)" in process.stdout
    assert draft(tmp_path, "box:Box").stdout == "fencepost: check_box.py is there already\n"


@pytest.mark.parametrize("name", ["nowhere:Box", "box:Nothing", "box", "json:dumps", "fractions:Fraction"])
def test_an_unusable_class_gets_one_line_and_no_file(tmp_path, name):
    (tmp_path / "box.py").write_text(BOX)
    process = draft(tmp_path, name)
    assert (process.returncode, process.stderr, len(process.stdout.splitlines())) == (2, "", 1)
    assert list(tmp_path.glob("check_*")) == []


def test_a_constructor_parameter_without_an_example_is_named():
    class Store:
        def __init__(self, path, backend: ModuleType): ...

    with pytest.raises(ConfigError, match="Store: no example of backend"):
        draft_for(Store)


def test_a_required_timeout_is_passed_once():
    class Store:
        def __init__(self, path): ...
        def get(self, timeout: float, score: float): ...
        def pop(self, *, block: bool): ...

    assert draft_for(Store).operations == {
        "get": "def get(it, score=(1.5, 2.5)): return it.get(0, score)",
        "pop": "def pop(it): return it.pop(block=False)",
    }

"""``fencepost try``."""

import re
from pathlib import Path
from types import ModuleType

import pytest

from fencepost.cli.drafts.classes import drafts_for_class
from fencepost.cli.drafts.unfinished import BARRIER, UnfinishedDraft
from tests.cli.drafting import failure_of, run_draft
from tests.cli.errors import error_message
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
    def call(self, function: type(sys)): pass
    def _own(self): pass
"""
CHECK_BOX = '''\
"""A Fencepost check file for Box.

open() returns the object to test, and every other function is an operation on it.
A default that is a tuple lists the example values to try for that parameter.
"""

from box import Box


def open(path):
    return Box(path=path, size='a')


def put(box, text=('a', 'b')):
    return box.put(text)


def get(box, newest=(True, False)):
    return box.get(newest=newest, block=False)


# These are not checked:
# - call() has a parameter 'function' for which no example value can be generated
# - broken() always raises OperationalError: no such table: nowhere
#
# To add one, write a function like those above. If it needs what another operation
# returns, such as a generated id, name a parameter after that operation:
#
#     def get(store, add):
#         return store.get(add.id)
'''
EXPECTED_NAME = "expected MODULE or MODULE:CLASS as in an import, such as shop.orders or diskcache:Cache"


@pytest.mark.slow
def test_a_draft_has_the_methods_that_work_and_explains_the_others(tmp_path):
    (tmp_path / "box.py").write_text(BOX)
    process = run_draft(tmp_path, "box:Box")
    assert (process.returncode, process.stderr) == (0, "")
    assert (tmp_path / "check_box.py").read_text() == CHECK_BOX
    assert process.stdout.startswith(f"wrote check_box.py:\n\n{CHECK_BOX}\nresults without faults, by operation:\n")
    assert "  ('a',)               after put('a'), get(True)" in process.stdout
    assert process.stdout.endswith("lists 2 without an operation\n\nthen run: fencepost gate check_box.py\n")


NOTES = """
import os, pathlib, types, uuid

class Notes:
    def __init__(self, path):
        self.directory = pathlib.Path(path)
        self.directory.mkdir(exist_ok=True)

    def add(self):
        id = uuid.uuid4().hex
        (self.directory / id).write_text("text")
        return RESULT
    def get(self, note_id: str): return (self.directory / note_id).read_text()
    def has(self, note: str): return os.path.exists(f"{self.directory}/{note}")
    def find(self, word: str): return []
    def fail(self, word: str): raise KeyError(word)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("result", "argument"), [("id", "add"), ("types.SimpleNamespace(id=id)", "add.id"), ("{'id': id}", "add['id']")]
)
def test_a_method_that_needs_a_generated_id_gets_it_from_another_operation(tmp_path, result, argument):
    (tmp_path / "notes.py").write_text(NOTES.replace("RESULT", result))
    process = run_draft(tmp_path, "notes:Notes")
    assert (process.returncode, process.stderr) == (0, "")
    source = (tmp_path / "check_notes.py").read_text()
    assert f"def get(notes, add):\n    return notes.get({argument})\n" in source
    assert f"def has(notes, add):\n    return notes.has({argument})\n" in source
    assert "def find(notes, word=('a', 'b')):" in source
    assert "# - fail() always raises KeyError" in source


LEASES = """
from __future__ import annotations
import dataclasses, pathlib

@dataclasses.dataclass
class Lease:
    name: str

class Leases:
    def __init__(self, path): self.file = pathlib.Path(path)
    def end(self, lease: Lease): self.file.write_text(f"{lease.name} has ended")
    def begin(self, name: str) -> Lease | None:
        self.file.write_text(name)
        return Lease(name)
    def current(self): return self.file.read_text() if self.file.exists() else None
"""


@pytest.mark.integration
def test_a_method_that_needs_an_object_gets_it_from_the_operation_that_returns_its_type(tmp_path):
    (tmp_path / "leases.py").write_text(LEASES)
    process = run_draft(tmp_path, "leases:Leases")
    assert "def end(leases, begin):\n    return leases.end(begin)\n" in (tmp_path / "check_leases.py").read_text()
    assert "after begin('a'), end(t1)" in process.stdout


JOBS = """
import pathlib

class Jobs:
    def __init__(self, path): self.file = pathlib.Path(path)
    def _save(self, ids): self.file.write_text(" ".join(map(str, ids)))

    def all(self): return list(map(int, self.file.read_text().split())) if self.file.exists() else []
    def remove(self, job_id): self._save([id for id in self.all() if id != job_id])
    def add(self):
        id = max(self.all(), default=0) + 1
        self._save([*self.all(), id])
        return id
"""


@pytest.mark.integration
def test_a_method_that_only_creates_the_file_with_example_values_gets_an_id(tmp_path):
    (tmp_path / "jobs.py").write_text(JOBS)
    assert run_draft(tmp_path, "jobs:Jobs").returncode == 0
    assert "def remove(jobs, add):" in (tmp_path / "check_jobs.py").read_text()


@pytest.mark.integration
@pytest.mark.essential
def test_an_existing_file_is_not_overwritten(tmp_path):
    (tmp_path / "box.py").write_text(BOX)
    (tmp_path / "check_box.py").write_text("mine")
    message = error_message(run_draft(tmp_path, "box:Box"))
    assert message == "check_box.py already exists; delete or rename it to generate a new one"
    assert (tmp_path / "check_box.py").read_text() == "mine"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "message"),
    [
        (
            "nowhere:Box",
            (
                "cannot import nowhere:Box: ModuleNotFoundError: No module named 'nowhere';"
                " install it in the same environment as Fencepost, or add its directory to PYTHONPATH"
            ),
        ),
        ("box:Nothing", "cannot import box:Nothing: AttributeError: module 'box' has no attribute 'Nothing'"),
        ("faulty:Box", "faulty.py:1: cannot import faulty:Box: ZeroDivisionError: division by zero"),
        (
            "box",
            (
                "no function of box takes a path or a connection, or finds one in a global variable;"
                " name a class or a submodule, as in box:Store, or write a check file by hand"
            ),
        ),
        ("json:dumps", f"json:dumps is neither a module nor a class; {EXPECTED_NAME}"),
    ],
)
def test_an_unusable_class_gets_the_reason_and_no_file(tmp_path, name, message):
    (tmp_path / "box.py").write_text(BOX)
    (tmp_path / "faulty.py").write_text("1 / 0")
    assert failure_of(run_draft(tmp_path, name)) == message
    assert list(tmp_path.glob("check_*")) == []


@pytest.mark.integration
@pytest.mark.parametrize("name", ["box.py:Box", "src/box:Box"])
def test_an_invalid_name_gets_one_line_and_no_file(tmp_path, name):
    assert error_message(run_draft(tmp_path, name)) == f"invalid name {name!r}; {EXPECTED_NAME}"
    assert list(tmp_path.glob("check_*")) == []


NEEDS_A_PATH_OBJECT = """
import pathlib

HERE = pathlib.Path(__file__).parent
(HERE / "imported").touch()

class Box:
    def __init__(self, path): self.path = path
    def put(self, text: str): self.path.write_text(text)
    def get(self): return self.path.exists() and self.path.read_text()
    def export(self): self.path.exists() and (HERE / "exported").touch()
    def purge(self): (HERE / "box.py").unlink()
"""


@pytest.mark.slow
@pytest.mark.essential
def test_an_unfinished_draft_runs_nothing_but_what_the_user_has_filled_in(tmp_path):
    path = tmp_path / "check_box.py"

    def gate(source):
        path.write_text(source)
        return run(tmp_path, *PLAIN_COMMAND, "gate", path.name, "-k", "answers", "-n", "0")

    (tmp_path / "box.py").write_text(NEEDS_A_PATH_OBJECT)
    process = run_draft(tmp_path, "box:Box")
    source = path.read_text()
    problem = "put() always raises AttributeError: 'str' object has no attribute 'write_text'"
    assert process.returncode == 2
    assert f"\n    {problem}\n" in process.stdout
    assert f"# {problem}\n# def put(box, text=('a', 'b')):\n" in source
    assert "# purge() was stopped" in source
    assert "def purge" not in source
    assert "delete check_box.py and run: fencepost try --queue box:Box\n" in process.stdout

    (tmp_path / "imported").unlink()
    process = gate(source)
    assert process.returncode == 2
    assert "unfinished draft; resolve each TODO" in process.stdout
    assert not (tmp_path / "imported").exists()

    source = source.replace(BARRIER, "import pathlib").replace("Box(path)", "Box(pathlib.Path(path))")
    process = gate(source)
    assert process.returncode == 2
    assert "no operations found" in process.stdout

    process = gate(re.sub(r"# (def (?:put|get)\(.*\n)# ", r"\1", source))
    assert process.returncode == 0, process.stdout
    assert not (tmp_path / "exported").exists()


@pytest.mark.integration
@pytest.mark.essential
def test_a_draft_that_cannot_open_the_class_is_written_with_the_exception(tmp_path):
    (tmp_path / "box.py").write_text(
        "class Box:\n"
        "    def __init__(self, path): raise ValueError('not\\nredis://ann:' + 'hunter' + '2@cache')\n"
        "    def install(self): pass\n"
        "    def get(self): pass\n"
    )
    process = run_draft(tmp_path, "box:Box")
    source = (tmp_path / "check_box.py").read_text()
    assert process.returncode == 2
    assert process.stdout.startswith("wrote check_box.py, which does not work yet; resolve each TODO")
    for text in (process.stdout, source.replace("\n# ", " ")):
        assert "raised ValueError: not redis://ann:***@cache" in text
        assert "hunter2" not in text
        assert not re.search(r'check_box\.py(:|", line )\d', text)
    assert re.findall(r"^def (\w+)", source, re.MULTILINE) == ["open"]
    assert "# @fencepost.setup\n" in source


class NeedsBackend:
    def __init__(self, path, backend: ModuleType): ...
    def load(self, plugin: ModuleType): ...


class TakesNothing:
    def load(self, plugin: ModuleType): ...


@pytest.mark.parametrize(
    ("cls", "arguments", "reason"),
    [
        (NeedsBackend, "path, backend=...", "has a parameter 'backend' for which no example value can be generated"),
        (TakesNothing, "...", "has no parameter that looks like a path, a URL or a connection"),
    ],
)
def test_an_argument_without_an_example_is_left_to_fill_in(cls, arguments, reason):
    with pytest.raises(UnfinishedDraft) as raised:
        list(drafts_for_class(cls))
    path = Path("check_store.py")
    source = raised.value.source(path)
    assert str(raised.value.error(path)) == f"{cls.__name__}() {reason}"
    assert f"def open(path):\n    return {cls.__name__}({arguments})\n" in source
    assert ", plugin=...):\n" in source


def test_a_required_timeout_is_passed_once():
    class JobStore:
        def __init__(self, path): ...
        def get(self, timeout: float, score: float): ...
        def pop(self, *, block: bool): ...

    assert next(drafts_for_class(JobStore)).operations == {
        "get": "def get(job_store, score=(1.5, 2.5)):\n    return job_store.get(0, score)",
        "pop": "def pop(job_store):\n    return job_store.pop(block=False)",
    }


def test_the_name_of_the_handle_does_not_collide_with_a_parameter():
    class Tag:
        def __init__(self, path): ...
        def add(self, tag: str): ...

    assert next(drafts_for_class(Tag)).operations == {"add": "def add(tag_, tag=('a', 'b')):\n    return tag_.add(tag)"}


@pytest.mark.slow
def test_a_generator_that_raises_is_left_out(tmp_path):
    (tmp_path / "box.py").write_text(
        "import pathlib\n"
        "class Box:\n"
        "    def __init__(self, path): self.path = pathlib.Path(path)\n"
        "    def put(self, text: str): self.path.write_text(text)\n"
        "    def get(self): return self.path.exists() and self.path.read_text()\n"
        "    def shares(self): yield 1 / 0\n"
    )
    process = run_draft(tmp_path, "box:Box")
    assert process.returncode == 0, process.stdout
    assert "# - shares() returns an object that raises ZeroDivisionError" in process.stdout

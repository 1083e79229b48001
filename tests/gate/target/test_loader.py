"""Check files work in all the forms in which people write Python."""

import subprocess
import sys

import pytest

from fencepost.base.errors import ConfigError
from fencepost.gate.runner import Check, Runner
from tests.check_files import COUNTERS, RACY, run_check, write_check_file
from tests.cli.errors import error_message
from tests.cli.helpers import INBOX, PLAIN_COMMAND, fencepost, gate, run, written

pytestmark = pytest.mark.slow

LIBRARY = """
def logged(function):
    return lambda *arguments, **options: function(*arguments, **options)

class Timed:
    def __init__(self, function):
        self.function = function

    def __call__(self, *arguments):
        return self.function(*arguments)
"""
FORMS_OF_ADD = {
    "keyword-only": "def add(con, *, key='a'): _add(con, key)",
    "more keywords": "def add(con, *, key: bool, **more): _add(con, 'a')",
    "lambda": "add = lambda con: _add(con, 'a')",
    "assigned parameter": """
def add(con, key='a'):
    key = key.upper()
    _add(con, key)
""",
    "decorated by a call": """
from library import logged
def _one(con, key='a'): _add(con, key)
add = logged(_one)
""",
    "partial": """
import functools
add = functools.partial(_add, key='a')
""",
    "decorator": """
from library import logged
@logged
def add(con, *, key='a'): _add(con, key)
""",
    "decorator class": """
from library import Timed
@Timed
def add(db, key='a'): _add(db, key)
""",
    "enum": """
import enum
class Size(enum.Enum): S = 1
def add(con, key: Size): _add(con, key.name)
""",
    "imported enum": """
import http
def add(con, key=http.HTTPStatus.OK): _add(con, key.phrase)
""",
    "uuid": """
import uuid
def add(con, key: uuid.UUID): _add(con, key.version and 1)
""",
    "path": """
import pathlib
def add(con, key: pathlib.Path): _add(con, key.is_absolute())
""",
    "datetime": """
from datetime import datetime
def add(con, key: datetime): _add(con, key.year)
""",
    "record": """
import dataclasses, decimal
@dataclasses.dataclass
class Item: price: decimal.Decimal
def add(con, key=Item(decimal.Decimal(1))): _add(con, key.price)
""",
    "type checking": """
import typing
if typing.TYPE_CHECKING:
    import _typeshed
    from uuid import UUID
def add(con: '_typeshed.Nothing', key: 'UUID') -> 'Unknown': _add(con, key.version and 1)
""",
    "helpers and tests": """
import functools, json, pytest
dumps = functools.partial(json.dumps, indent=1)
@pytest.fixture
def shop(tmp_path): 1 / 0
def test_it(tmp_path): 1 / 0
def test_and_add(con): _add(con, dumps(1))
""",
    "own constants": """
TABLES = ['t']
CLAUSES = ('WHERE',)
CONTRACT = 'x'
PLAIN = 0
STORAGE = {}
def add(con): _add(con, 1 / (PLAIN + len(STORAGE) == 0))
""",
}
OPEN_THAT_RAISES = """\
def open(path):
    json.loads(path)
    return 1
import json
"""
BUILTINS_IN_A_CLASS = """
import fcntl, os, time

class Builtins:
    sleep = time.sleep
    stat = os.stat
    flock = fcntl.flock
    connect = sqlite3.connect

def use(con):
    builtins = Builtins()
    descriptor = os.open(".", os.O_RDONLY)
    builtins.sleep(0)
    builtins.stat(".")
    builtins.flock(descriptor, fcntl.LOCK_UN)
    builtins.connect(":memory:")
    os.close(descriptor)
"""


def write_file(path, content):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)


def assert_lost_update_is_reproduced(directory, file_name, import_path="."):
    """Check the file, and run the reproducer: after two calls of ``add``, it must print a total of 1."""
    process = gate(directory, f"{file_name}::interleave[short]", "--seed", 1)
    assert process.returncode == 1, process.stdout
    reproducer = "\n".join(written(directory)["failures"][0]["program"])
    source = f"import sys; sys.path.append({import_path!r})\n{reproducer}"
    command = [sys.executable, "-"]
    process = subprocess.run(command, input=source, cwd=directory, capture_output=True, text=True, check=False)  # noqa: S603 - our own
    assert process.returncode == 1, process.stderr
    assert process.stdout.endswith(" 1.0\n\nThis run showed the bug.\n"), reproducer


@pytest.mark.parametrize("form", FORMS_OF_ADD)
def test_a_bug_is_found_and_reproduced_however_its_function_is_written(form, tmp_path):
    (tmp_path / "library.py").write_text(LIBRARY)
    write_check_file(tmp_path, COUNTERS + FORMS_OF_ADD[form])
    assert_lost_update_is_reproduced(tmp_path, "mine.py")


@pytest.mark.parametrize(
    ("file_name", "content"),
    [
        pytest.param("bom.py", RACY.encode("utf-8-sig"), id="BOM"),
        pytest.param("latin1.py", f"# coding: latin-1\n{RACY}".replace("'a'", "'ä'").encode("latin1"), id="coding"),
        pytest.param("[id]/check [1].py", RACY.encode(), id="brackets"),
    ],
)
def test_a_file_is_read_as_python_reads_it(file_name, content, tmp_path):
    write_file(tmp_path / file_name, content)
    assert_lost_update_is_reproduced(tmp_path, file_name)


@pytest.mark.parametrize(
    ("file_name", "import_line"),
    [
        pytest.param("src/shop/checks/mine.py", "from ..library import logged", id="relative import"),
        pytest.param("tests/mine.py", "from shop.library import logged", id="src layout"),
    ],
)
def test_a_project_need_not_be_installed(file_name, import_line, tmp_path):
    write_file(tmp_path / "src/shop/library.py", LIBRARY.encode())
    write_file(tmp_path / file_name, f"{COUNTERS}{import_line}\n@logged\ndef add(c): _add(c, 1)".encode())
    assert_lost_update_is_reproduced(tmp_path, file_name, import_path="src")


@pytest.mark.parametrize(
    ("line", "message"),
    [
        pytest.param(
            "x = " + "-" * 10**5 + "1", "mine.py: the code is nested too deeply for Python to compile", id="nesting"
        ),
        pytest.param("#" * 2**24, "mine.py: the file exceeds the limit of 16 MiB", id="source"),
        pytest.param(
            "def grow(con): con.execute('INSERT INTO t VALUES (NULL, zeroblob(40000000))')",
            "the storage holds more than the limit of 32 MiB",
            id="storage",
        ),
    ],
)
def test_a_file_beyond_a_limit_is_rejected(line, message, tmp_path):
    with pytest.raises(ConfigError, match=message):
        Runner(write_check_file(tmp_path, RACY + line)).close()


MODEL_CLASS = """\
import fencepost
class Mine(fencepost.Model):
    empty = 0
    def actions(self, state): return []
MODEL = Mine()
"""
OPEN = "def open(path): pass\n"
MISTAKES = {
    "syntax": (f"{OPEN}def put(:", "mine.py:2: SyntaxError: invalid syntax"),
    "exception": (f"{OPEN}1 / 0", "mine.py:2: cannot import mine.py: ZeroDivisionError: division by zero"),
    "missing module": (
        f"{OPEN}import nowhere",
        (
            "mine.py:2: cannot import mine.py: ModuleNotFoundError: No module named 'nowhere';"
            " install it in the same environment as Fencepost, or add its directory to PYTHONPATH"
        ),
    ),
    "no open": (MODEL_CLASS, "mine.py: open() is missing; define open(path) to return the object to test"),
    "open without a parameter": (
        "def open(): pass",
        "mine.py:1: open() has no parameter for the path or URL to open; define open(path)",
    ),
    "no operation": (
        OPEN,
        (
            "mine.py: no operations found; define a function for each call to test,"
            " with the handle that open() returns as its first parameter"
        ),
    ),
    "no handle": (
        f"{OPEN}def seed(): pass",
        (
            "mine.py:2: seed() has no parameter for the handle that open() returns;"
            " add one, or rename the function to _seed if it is a helper"
        ),
    ),
    "no type hint": (
        f"{OPEN}def put(db, key): pass",
        (
            "mine.py:2: put() has no type hint for parameter 'key'; add one (key: str), give example values"
            " (key=('a', 'b')), or name the parameter after the operation whose result it takes"
        ),
    ),
    "undefined type": (
        f"{OPEN}def put(db, key: 'Key'): pass",
        (
            "mine.py:2: put() has an unusable type hint for parameter 'key' (name 'Key' is not defined);"
            " fix the hint, or give example values as its default, such as key=('a', 'b')"
        ),
    ),
    "variadic": (
        f"{OPEN}def put(db, *keys): pass",
        "mine.py:2: put() takes *keys, which is not supported; use named parameters",
    ),
    "generator": (
        f"{OPEN}def keys(db): yield",
        "mine.py:2: keys() is a generator, so calling it does nothing; return a list instead",
    ),
    "threads with a coroutine": (
        f"async {OPEN}THREADS = True",
        (
            "mine.py:2: THREADS cannot be used with an async open(), whose handle belongs to one event loop;"
            " remove THREADS"
        ),
    ),
    "not a model": (
        f"{OPEN}MODEL = 3",
        "mine.py:2: MODEL must be QueueGuarantees() or an instance of fencepost.Model, not 3",
    ),
    "missing operations": (
        f"{OPEN}import fencepost\nMODEL = fencepost.LeaseQueue(acks=False)",
        "mine.py: missing put(), claim(); define a function for each operation of MODEL",
    ),
    "no initial state": (
        MODEL_CLASS.replace("empty", "initial") + OPEN,
        "mine.py:5: Mine has no initial state; set the class attribute 'empty'",
    ),
    "unhashable state": (
        MODEL_CLASS.replace("empty = 0", "empty = []") + OPEN,
        "mine.py:5: Mine.empty is not hashable; use tuples and frozensets for states",
    ),
    "no actions": (
        MODEL_CLASS.replace("actions", "_calls") + OPEN,
        "mine.py:5: Mine has no calls to try; define the method actions(self, state)",
    ),
    "no observer": (MODEL_CLASS + OPEN, "mine.py: cannot read the stored state; define observe(path) or Model.probes"),
}


@pytest.mark.parametrize("mistake", MISTAKES)
def test_a_mistake_is_reported_with_its_location_and_its_fix(mistake, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # locations are relative to the current directory
    text, message = MISTAKES[mistake]
    with pytest.raises(ConfigError) as raised:
        Runner(write_check_file(tmp_path, text)).close()
    assert str(raised.value) == message


def test_a_missing_extra_is_named(tmp_path):
    (tmp_path / "psycopg.py").write_text("raise ImportError('not installed')")  # comes first on the path
    write_check_file(tmp_path, f"import psycopg\n{OPEN}")
    assert error_message(run(tmp_path, *PLAIN_COMMAND, "explore", "mine.py")) == (
        "the check file uses PostgreSQL, but psycopg cannot be imported (not installed);"
        " run pip install 'fencepost[postgres]'"
    )


@pytest.mark.parametrize("text", [RACY, INBOX.read_text()], ids=["without a model", "with a model"])
def test_an_error_in_open_is_shown_with_its_line_and_its_address(text, tmp_path):
    write_check_file(tmp_path, text + OPEN_THAT_RAISES)
    process = gate(tmp_path, "mine.py")
    error = "JSONDecodeError: Expecting value: line 1 column 1 (char 0)"
    line_number = text.count("\n") + 2
    assert process.returncode == 2
    assert f"mine.py:{line_number}: open('" in process.stdout
    assert f"/queue.db') raised {error}" in process.stdout
    assert "set STORAGE" in process.stdout


def test_an_error_that_merely_says_locked_is_an_ordinary_result(tmp_path):
    write_check_file(tmp_path, INBOX.read_text().replace("the same delivery, with another", "it is locked:"))
    assert gate(tmp_path, "mine.py", "-k", "replay").returncode == 0


def test_patched_builtins_can_be_attributes_of_a_class(tmp_path):
    table = run_check(write_check_file(tmp_path, RACY + BUILTINS_IN_A_CLASS), Check("answers", "all")).output
    assert "use:" in table
    assert "TypeError" not in "\n".join(table)


def test_bench_passes_the_same_arguments_as_gate(tmp_path):
    write_check_file(tmp_path, COUNTERS + "def add(con, *, item: dict): _add(con, item.popitem())\n")
    process = fencepost(tmp_path, "bench", "mine.py", "--seconds", 0.1)
    assert process.returncode == 0, process.stdout
    assert "add " in process.stdout

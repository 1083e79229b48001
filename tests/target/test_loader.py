"""Check files as people write them, and what their options may be."""

import json
import subprocess
import sys

import pytest

from fencepost.errors import ConfigError
from fencepost.runner import Check, Runner
from fencepost.target.source import Source
from tests.cli.test_gate import INBOX, fencepost, gate, written

HEAD = """
import sqlite3
def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS t (k PRIMARY KEY, n)")
    return con
def total(con): return con.execute("SELECT total(n) FROM t").fetchone()[0]
def _add(con, key):
    rows = con.execute("SELECT n FROM t WHERE k = ?", (str(key),)).fetchall()
    con.execute("INSERT OR REPLACE INTO t VALUES (?, ?)", (str(key), rows[0][0] + 1 if rows else 1))
"""
RACY = HEAD + "def add(con, key='a'): _add(con, key)\n"
DECORATORS = """
def logged(function):
    return lambda *arguments, **options: function(*arguments, **options)
class Timed:
    def __init__(self, function): self.function = function
    def __call__(self, *arguments): return self.function(*arguments)
KEY = "a"
"""
FORMS = {
    "keyword-only": "def add(con, *, key='a'): _add(con, key)",
    "more keywords": "def add(con, *, key: bool, **more): _add(con, 'a')",
    "decorated by a call": "from library import logged\ndef _one(con, key='a'): _add(con, key)\nadd = logged(_one)",
    "assigned parameter": "def add(con, key='a'):\n    key = key.upper()\n    _add(con, key)",
    "lambda": "add = lambda con: _add(con, 'a')",
    "partial": "import functools\nadd = functools.partial(_add, key='a')",
    "decorator": "from library import logged\n@logged\ndef add(con, *, key='a'): _add(con, key)",
    "decorator class": "from library import Timed\n@Timed\ndef add(db, key='a'): _add(db, key)",
    "enum": "import enum\nclass Size(enum.Enum): S = 1\ndef add(con, key: Size): _add(con, key.name)",
    "imported enum": "import http\ndef add(con, key=http.HTTPStatus.OK): _add(con, key.phrase)",
    "uuid": "import uuid\ndef add(con, key: uuid.UUID): _add(con, key.version and 1)",
    "path": "import pathlib\ndef add(con, key: pathlib.Path): _add(con, key.is_absolute())",
    "datetime": "from datetime import datetime\ndef add(con, key: datetime): _add(con, key.year)",
    "record": "import dataclasses, decimal\n@dataclasses.dataclass\nclass Item: price: decimal.Decimal\n"
    "def add(con, key=Item(decimal.Decimal(1))): _add(con, key.price)",
    "type checking": "import typing\nif typing.TYPE_CHECKING:\n    import _typeshed\n    from uuid import UUID\n"
    "def add(con: '_typeshed.Nothing', key: 'UUID') -> 'Unknown': _add(con, key.version and 1)",
    "helpers and tests": "import functools, json, pytest\ndumps = functools.partial(json.dumps, indent=1)\n"
    "@pytest.fixture\ndef shop(tmp_path): 1 / 0\ndef test_it(tmp_path): 1 / 0\n"
    "def test_and_add(con): _add(con, dumps(1))",
    "own constants": "TABLES = ['t']\nCLAUSES = ('WHERE',)\nCONTRACT = 'x'\nPLAIN = 0\nSTORAGE = {}\n"
    "def add(con): _add(con, 1 / (PLAIN + len(STORAGE) == 0))",
}


def assert_lost_update_is_reproduced(folder, file, import_path="."):
    done = gate(folder, f"{file}::interleave[short]", "--seed", 1)
    assert done.returncode == 1, done.stdout
    program = "\n".join(written(folder)["failures"][0]["program"])
    command = [sys.executable, "-c", f"import sys; sys.path.append({import_path!r})\n{program}"]
    assert subprocess.check_output(command, cwd=folder, text=True).split()[-1] == "1.0", program  # noqa: S603


@pytest.mark.parametrize("form", FORMS)
def test_a_bug_is_found_and_reproduced_however_its_function_is_written(form, tmp_path):
    (tmp_path / "library.py").write_text(DECORATORS)
    (tmp_path / "mine.py").write_text(HEAD + FORMS[form])
    assert_lost_update_is_reproduced(tmp_path, "mine.py")


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("bom.py", RACY.encode("utf-8-sig")),
        ("latin1.py", f"# coding: latin-1\n{RACY}".replace("'a'", "'\xe4'").encode("latin1")),
        ("[id]/check [1].py", RACY.encode()),
    ],
    ids=["BOM", "coding line", "brackets"],
)
def test_a_file_is_read_as_python_reads_it(name, content, tmp_path):
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).write_bytes(content)
    assert_lost_update_is_reproduced(tmp_path, name)


@pytest.mark.parametrize(
    ("file", "line"),
    [("src/shop/checks/mine.py", "from ..library import logged"), ("tests/mine.py", "from shop.library import logged")],
    ids=["relative import", "src layout"],
)
def test_a_project_need_not_be_installed(file, line, tmp_path):
    for name, text in {
        "src/shop/library.py": DECORATORS,
        file: f"{HEAD}{line}\n@logged\ndef add(c): _add(c, 1)",
    }.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert_lost_update_is_reproduced(tmp_path, file, import_path="src")


@pytest.mark.parametrize(
    ("text", "storage"),
    [
        ("import psycopg", "PostgreSQL"),
        ("import os, psycopg as pg", "PostgreSQL"),
        ("from psycopg.rows import dict_row", "PostgreSQL"),
        ("import asyncpg", "PostgreSQL"),
        ("import psycopg2", "PostgreSQL"),
        ("def open(url):\n    import psycopg_pool", "PostgreSQL"),
        ("STORAGE: str = 'postgresql'\nimport redis", "PostgreSQL"),
        ("import os, redis", "Redis"),
        ("try:\n    import valkey\nexcept ImportError:\n    raise", "Redis"),
        ("from taskiq_redis import ListQueueBroker", "Redis"),
        ("from huey import (\n    RedisHuey,\n)", "Redis"),
        ("from rq import Queue", "Redis"),
        ("import my_psycopg, sqlite3", None),
        ("import sqlite3  # no Redis is needed", None),
        ("from stock import redistribute", None),
        ("'''\nimport redis\n'''", None),
        ("if TYPE_CHECKING:\n    import redis", None),
        ("import sqlite3\ntry:\n    import redis\nexcept ImportError:\n    pass", None),
        ("import redis\nSTORAGE = 'files'", None),
        ("psycopg = None", None),
    ],
)
def test_the_imports_say_where_the_data_is(text, storage, tmp_path):
    (tmp_path / "mine.py").write_text(text)
    assert Source(tmp_path / "mine.py").storage == storage


@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("POWER_CUT = 'Durable'", "POWER_CUT must be 'nothing', 'atomic' or 'durable', not 'Durable'"),
        ("ALONE = 'no'", "ALONE must be True or False"),
        ("WAIT = '60'", "WAIT must be a number of seconds"),
        ("VERSIONS = 'old'", "VERSIONS must be a list of at least two"),
        ("EFFECTS = ['mail.send']", "EFFECTS must be a list of functions"),
        ("STORAGE = 'mongodb'", "STORAGE must be 'files', 'postgresql' or 'redis'"),
        ("STORAGE = 're' + 'dis'", "STORAGE must be a string literal"),
        pytest.param("x = " + "-" * 10**5 + "1", "nested more deeply", id="nesting"),
        pytest.param("#" * 2**24, "larger than the limit of 16 MiB", id="size"),
        (
            "def grow(con): con.execute('INSERT INTO t VALUES (NULL, zeroblob(40000000))')",
            "the storage holds more than the limit of 32 MiB",
        ),
    ],
)
def test_bad_input_is_refused(line, says, tmp_path):
    (tmp_path / "mine.py").write_text(RACY + line)
    with pytest.raises(ConfigError, match=says):
        Runner(tmp_path / "mine.py").close()


def test_what_looks_like_an_option_or_an_operation_is_not_ignored_in_silence(tmp_path):
    more = "POWERCUT = 'durable'\nPROMISE = 'exactly once'\nimport functools\nreset = functools.partial(total, con=1)\n"
    (tmp_path / "mine.py").write_text(RACY + more)
    gate(tmp_path, "mine.py", "-k", "answers")
    assert written(tmp_path)["warnings"] == [
        "mine.py:12: POWERCUT is not an option; did you mean POWER_CUT?",
        "mine.py:13: PROMISE has no effect in this kind of check file",
        "mine.py:15: reset is not checked: it has no parameter for the handle",
    ]


@pytest.mark.parametrize("text", [RACY, INBOX.read_text()], ids=["without a model", "with a model"])
def test_a_failing_open_is_shown_with_its_line_and_its_address(text, tmp_path):
    (tmp_path / "mine.py").write_text(f"{text}def open(path):\n    json.loads(path)\n    return 1\nimport json\n")
    done = gate(tmp_path, "mine.py")
    line = text.count("\n") + 2
    assert done.returncode == 2
    assert (
        f"/queue.db') raises JSONDecodeError: Expecting value: line 1 column 1 (char 0) (mine.py:{line})" in done.stdout
    )
    assert "set STORAGE" in done.stdout


def test_an_error_of_the_user_that_says_locked_is_an_ordinary_reply(tmp_path):
    (tmp_path / "mine.py").write_text(INBOX.read_text().replace("the same delivery, with another", "it is locked:"))
    assert gate(tmp_path, "mine.py", "-k", "replay").returncode == 0


def test_patched_builtins_can_be_attributes_of_a_class(tmp_path):
    text = """
import fcntl, os, time
class System:
    sleep, stat, flock, connect = time.sleep, os.stat, fcntl.flock, sqlite3.connect
def use(con):
    it, file = System(), os.open(".", os.O_RDONLY)
    it.sleep(0), it.stat("."), it.flock(file, fcntl.LOCK_UN), it.connect(":memory:"), os.close(file)
"""
    (tmp_path / "mine.py").write_text(RACY + text)
    with Runner(tmp_path / "mine.py") as runner:
        assert "TypeError" not in json.dumps(runner.run(Check("answers", "all")).program)


def test_bench_passes_the_same_arguments_as_gate(tmp_path):
    (tmp_path / "mine.py").write_text(HEAD + "def add(con, *, item: dict): _add(con, item.popitem())\n")
    done = fencepost(tmp_path, "bench", "mine.py", "--seconds", 0.1)
    assert (done.returncode, "add " in done.stdout) == (0, True), done.stdout

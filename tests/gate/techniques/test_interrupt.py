"""``interrupt`` delivers a signal wherever Python would run its handler in the code under test, and nowhere else."""

import pytest

from fencepost.gate.reproducer.standalone import standalone
from fencepost.gate.runner import Check, Status
from tests.check_files import write_check_file
from tests.gate.techniques.inboxes import INBOX, TAKE_IN_TWO_TRANSACTIONS, TAKE_WITHOUT_ROLLBACK_ON_INTERRUPT
from tests.gate.techniques.support import (
    assert_passed,
    assert_technique_passes,
    check_source,
    first_failure,
    first_result,
    run_program,
    run_reproducer,
)

pytestmark = pytest.mark.integration

TAKE = Check("interrupt", "take")

LOCKS_BEFORE_ITS_TRY = """
import threading

class Con(sqlite3.Connection):
    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.lock = threading.Lock()

def open(path):
    con = sqlite3.connect(path, isolation_level=None, factory=Con)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con

def take(con, name, quantity):
    if not con.lock.acquire(timeout=0.1):
        raise RuntimeError("the lock is kept")
    try:
        insert = "INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1"
        row = con.execute(insert, (name, quantity)).fetchone()
        if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
            raise ValueError
        return row is not None
    finally:
        con.lock.release()
"""

LOGS_EACH_CALL = """
import io, logging

logging.basicConfig(stream=io.StringIO(), level=logging.INFO)
plain_take = take

def take(con, name, quantity):
    logging.info("%s", name)
    return plain_take(con, name, quantity)
"""

SIGNAL_HANDLERS = """
import signal, sys

stop_requests = []
signal.signal(signal.SIGINT, lambda *_: None)
signal.signal(signal.SIGTERM, lambda *_: {on_sigterm})
"""

EXITS_ON_SIGTERM = """
import signal, sys

signal.signal(signal.SIGTERM, lambda *_: sys.exit())
"""

WRITES_THROUGH_PATHLIB = """
import json, pathlib

def open(path): return pathlib.Path(path)
def names(path): return json.loads(path.read_text()) if path.exists() else []
def add(path, name="a"): path.write_text(json.dumps([*names(path), name]))
"""

# The code under test calls no C function while the file is open, and the library has opened it for reading before.
WRITES_THROUGH_A_LIBRARY = """
import json, os

_library = {"__name__": "library"}
exec("def open_file(path, mode): return open(path, mode)", _library)

def open(path): return path

def names(path):
    if not os.path.exists(path):
        return []
    with _library["open_file"](path, "r") as file:
        return json.load(file)

def add(path, name="a"):
    updated = [*names(path), name]
    with _library["open_file"](path, "w") as file:
        json.dump(updated, file)
"""

TRUNCATES_IN_PLACE = """
import pathlib

def open(path):
    pathlib.Path(path).touch()
    return pathlib.Path(path)

def names(path): return path.read_text().split()

def add(path, name="a"):
    with path.open("r+") as file:
        old = file.read()
        file.seek(0)
        file.truncate()
        file.write(old + name + " ")
"""

DELETES_THROUGH_PATHLIB = """
import json, os, pathlib, tempfile

def open(path): return pathlib.Path(path)
def names(path): return json.loads(path.read_text()) if path.exists() else []

def add(path, name="a"):
    with tempfile.NamedTemporaryFile("w", dir=path.parent, delete=False) as file:
        json.dump([*names(path), name], file)
    path.unlink(missing_ok=True)
    os.rename(file.name, path)
"""

DELETES_THROUGH_SHUTIL = """
import json, pathlib, shutil, tempfile

def open(path): return pathlib.Path(path)
def names(path): return json.loads((path / "names").read_text()) if (path / "names").exists() else []

def add(path, name="a"):
    new = pathlib.Path(tempfile.mkdtemp(dir=path.parent))
    (new / "names").write_text(json.dumps([*names(path), name]))
    shutil.rmtree(path, ignore_errors=True)
    new.rename(path)
"""

# ``json.dump`` writes a line in several pieces, and leaving the block flushes those that it has written.
APPENDS_IN_PIECES = """
import json, pathlib

def open(path): return pathlib.Path(path)
def names(path): return [json.loads(line)["name"] for line in path.read_text().splitlines()] if path.exists() else []

def add(path, name="a"):
    with path.open("a") as file:
        json.dump({"name": name}, file)
        file.write("\\n")
"""

# The first ``json.dump`` is harmless, and writes from the same line of the library as the second.
APPENDS_AFTER_ANOTHER_DUMP = (
    APPENDS_IN_PIECES
    + """
append = add

def add(path, name="a"):
    with path.with_suffix(".last").open("w") as file:
        json.dump(name, file)
    append(path, name)
"""
)

# Ctrl-C after ``pop`` does harm only if the name is there already. The next call then saves the loss.
DROPS_AN_ENTRY_IN_MEMORY = """
import json, os, pathlib, types

ALONE = True

def open(path):
    path = pathlib.Path(path)
    return types.SimpleNamespace(path=path, counts=json.loads(path.read_text()) if path.exists() else {})

def counts(store): return sorted(store.counts.items())

def add(store, name="a"):
    count = store.counts.pop(name, 0)
    store.counts[name] = count + 1
    new = store.path.with_suffix(".new")
    new.write_text(json.dumps(store.counts))
    os.replace(new, store.path)
"""

REPLACES_ATOMICALLY = """
import json, os, pathlib, tempfile

def open(path): return pathlib.Path(path)
def names(path): return json.loads(path.read_text()) if path.exists() else []

def add(path, name="a"):
    with tempfile.NamedTemporaryFile("w", dir=path.parent, delete=False) as file:
        json.dump([*names(path), name], file)
    os.replace(file.name, path)
"""


@pytest.mark.parametrize(
    "source",
    [
        pytest.param(WRITES_THROUGH_PATHLIB, id="pathlib"),
        pytest.param(WRITES_THROUGH_A_LIBRARY, id="library"),
        pytest.param(APPENDS_IN_PIECES, id="json"),
        pytest.param(APPENDS_AFTER_ANOTHER_DUMP, id="second-file"),
    ],
)
def test_a_file_that_other_code_was_writing_stays_incomplete(source, tmp_path):
    result = check_source(tmp_path, source, Check("interrupt", "add"))
    assert result.status is Status.FAILED
    assert "JSONDecodeError" in run_reproducer(tmp_path, result).stderr


@pytest.mark.parametrize(
    ("source", "function"),
    [
        pytest.param(TRUNCATES_IN_PLACE, "truncate", id="truncate"),
        pytest.param(DELETES_THROUGH_PATHLIB, "unlink", id="pathlib"),
        pytest.param(DELETES_THROUGH_SHUTIL, "unlink", id="shutil"),
        pytest.param(DROPS_AN_ENTRY_IN_MEMORY, "pop", id="memory"),
    ],
)
def test_data_is_lost_between_two_steps(source, function, tmp_path):
    result = check_source(tmp_path, source, Check("interrupt", "add"))
    assert result.status is Status.FAILED
    assert any(line.strip().startswith("interrupted(") and f'"{function}"' in line for line in result.reproducer)
    *_, expected, actual = run_reproducer(tmp_path, result).stdout.splitlines()
    assert actual.startswith("actual:")
    assert actual.removeprefix("actual:").strip() not in expected.removeprefix("expected: ").split(" or ")


def test_a_temporary_file_that_is_left_behind_does_no_harm(tmp_path):
    assert_passed(check_source(tmp_path, REPLACES_ATOMICALLY, Check("interrupt", "add")))


def test_a_lock_that_is_acquired_before_the_try_stays_held(tmp_path):
    result = check_source(tmp_path, INBOX + LOCKS_BEFORE_ITS_TRY, TAKE)
    assert result.status is Status.FAILED
    assert 'interrupted(call_take, 1, "acquire")' in map(str.strip, result.reproducer)
    assert "the lock is kept" in run_reproducer(tmp_path, result).stderr


def test_the_standard_library_is_not_interrupted(tmp_path):
    """``logging`` acquires its lock before a ``try``, too."""
    assert_passed(check_source(tmp_path, INBOX + LOGS_EACH_CALL, TAKE))


def test_a_handler_may_end_the_program(tmp_path):
    assert_passed(check_source(tmp_path, INBOX + EXITS_ON_SIGTERM, TAKE))


def test_a_handler_that_only_notes_the_signal_lets_the_call_finish(tmp_path):
    handlers = SIGNAL_HANDLERS.format(on_sigterm="stop_requests.append(True)")
    assert_technique_passes(write_check_file(tmp_path, INBOX + TAKE_IN_TWO_TRANSACTIONS + handlers), "interrupt")


def test_a_handler_that_raises_in_the_middle_of_a_call_is_found(tmp_path):
    handlers = SIGNAL_HANDLERS.format(on_sigterm="1 / 0")
    failure = first_failure(write_check_file(tmp_path, INBOX + TAKE_IN_TWO_TRANSACTIONS + handlers), "interrupt")
    assert any("signal.SIGTERM)" in line for line in failure.reproducer)


@pytest.mark.slow
@pytest.mark.parametrize("form", [list, standalone], ids=["printed", "standalone"])
def test_the_reproducer_leaves_the_database_locked(form, tmp_path):
    result = first_result(write_check_file(tmp_path, INBOX + TAKE_WITHOUT_ROLLBACK_ON_INTERRUPT), "interrupt")
    assert len(result.reproducer) < len(standalone(result.reproducer)) - 10
    assert "database is locked" in run_program(tmp_path, form(result.reproducer)).stderr

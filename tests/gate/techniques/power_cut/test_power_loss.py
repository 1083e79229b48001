"""What ``power_cut`` accepts as atomic, and how it reports a disk that is not."""

import pytest

from fencepost.findings.diagnostics import Role
from fencepost.findings.kinds import Kind
from fencepost.gate.diagnosis.power_loss import CACHE_NOTE, EXT4_NOTE
from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner, Status
from tests.gate.techniques.support import needs_strace

pytestmark = [pytest.mark.integration, needs_strace]

FILES = """
import os
from pathlib import Path

def _sync(path):
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)

def _replace(file, text, *steps):
    new = file.with_suffix(".new")
    new.write_text(text)
    if "sync first" in steps:
        _sync(new)
    os.replace(new, file)
    if "sync later" in steps:
        _sync(file)
    if "sync directory" in steps:
        _sync(file.parent)
"""

# A file that cannot be read counts as zero, which is also the state before the first call.
COUNTER = """
def open(path):
    return Path(path)

def value(file):
    try:
        return int(file.read_text())
    except (FileNotFoundError, ValueError):
        return 0

def increment(file):
    _replace(file, str(value(file) + 1), *{})
"""
COUNTER_MODEL = """
from fencepost import Call, Model

class Counter(Model):
    empty = 0
    probes = [Call("value")]
    def value(self, state): return state, state
    def increment(self, state): return state + 1, None
    def actions(self, state): return [Call("value"), Call("increment")] if state < 3 else [Call("value")]

MODEL = Counter()
"""
REWRITES_IN_OPEN = """
def open(path):
    if os.path.exists(path):
        _replace(Path(path), str(value(Path(path))))
    return Path(path)
"""
ASYNC = """
_increment = increment

async def increment(file):
    _increment(file)
"""
OBSERVED = """
def observe(path):
    return value(Path(path))

Counter.view = lambda self, state: state
"""
SAFE = ("sync first", "sync directory")

SQLITE = """
import sqlite3

def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("PRAGMA journal_mode = {}").fetchall()
    con.execute("PRAGMA synchronous = {}")
    con.execute("CREATE TABLE IF NOT EXISTS t (n)")
    return con

def increment(con):
    con.execute("INSERT INTO t VALUES (1)")

def value(con):
    return con.execute("SELECT count(*) FROM t").fetchone()[0]
"""

WITHOUT_JOURNAL = (
    SQLITE.format("DELETE", "EXTRA")
    + """
def increment(con):
    con.execute("PRAGMA journal_mode = OFF").fetchall()
    con.execute("INSERT INTO t VALUES (zeroblob(300))")
"""
)

# An incomplete line swallows the next one, so the id that ``add`` returns is used twice.
IDS = """
def open(path):
    log = Path(path)
    log.touch()
    {}
    return log

def count(log):
    return sum(line == "added" for line in log.read_text().splitlines())

def add(log):
    with log.open("a") as file:
        file.write("added\\n")
    _sync(log)
    return count(log)
"""
REPAIR = 'os.truncate(log, log.read_bytes().rfind(b"\\n") + 1)'


def check(directory, source):
    (directory / "store.py").write_text(FILES + source)
    with Runner(directory / "store.py") as runner:
        return runner.run(Check("power_cut", "1", seed=1, effort=0.2))


def diagnostic_of(result):
    """Return the diagnostic of a check that must have failed, with a reproducer that shows the bug."""
    assert result.status is Status.FAILED, result.message
    assert result.finding.reproduction is Reproduction.CONFIRMED, result.finding.reproduction_detail
    return result.finding.diagnostic


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "culprit"),
    [
        pytest.param(COUNTER.format(("sync later", "sync directory")), "increment", id="synced too late"),
        pytest.param(COUNTER.format(()) + COUNTER_MODEL + ASYNC, "increment", id="never synced"),
        pytest.param(COUNTER.format(()) + COUNTER_MODEL + OBSERVED, "increment", id="observed"),
        pytest.param(COUNTER.format(SAFE) + REWRITES_IN_OPEN + COUNTER_MODEL, "open", id="in open"),
    ],
)
def test_erasing_data_that_was_on_the_disk_is_not_atomic(source, culprit, tmp_path):
    diagnostic = diagnostic_of(check(tmp_path, source))
    assert diagnostic.message == f"{culprit}() erases data that was already on the disk if the machine loses power"
    assert diagnostic.difference.actual == "0"
    assert diagnostic.help == "fsync the new file before renaming it over the original"
    assert EXT4_NOTE in diagnostic.notes
    assert CACHE_NOTE not in diagnostic.notes


def test_a_cache_is_told_how_to_permit_the_loss(tmp_path):
    source = COUNTER.format(()).replace("file", "cache") + COUNTER_MODEL
    assert CACHE_NOTE in check(tmp_path, source).finding.diagnostic.notes


# Each file is synced, but the old version is deleted before the name of the new one is safe.
DELETES_TOO_EARLY = """
def open(path):
    Path(path, "versions").mkdir(parents=True, exist_ok=True)
    return Path(path)

def value(root):
    current = root / "current"
    return int((root / "versions" / current.read_text()).read_text()) if current.exists() else 0

def increment(root):
    old = value(root)
    _replace(root / "versions" / str(old + 1), str(old + 1), "sync first", "sync directory")
    _replace(root / "current", str(old + 1), "sync first")
    (root / "versions" / str(old)).unlink(missing_ok=True)
    _sync(root)
"""


def test_a_lost_rename_needs_a_sync_of_the_directory(tmp_path):
    diagnostic = check(tmp_path, DELETES_TOO_EARLY + COUNTER_MODEL).finding.diagnostic
    assert "fsync its directory before any step that relies on that" in diagnostic.help


# The states recur, and the disk lags behind: that it looks up to date does not mean that it is.
WRITES_BEHIND = """
from fencepost import Call, Model

class Switch(Model):
    empty = False
    probes = [Call("is_on")]
    def is_on(self, state): return state, state
    def toggle(self, state): return not state, None
    def actions(self, state): return [Call("is_on"), Call("toggle")]

MODEL = Switch()

class Log:
    def __init__(self, path):
        self.file = Path(path)
        self.count = len(self.file.read_text()) if self.file.exists() else 0
    def close(self):
        _replace(self.file, "x" * self.count, "sync first")

def open(path): return Log(path)
def is_on(log): return log.count % 2 == 1
def toggle(log):
    log.count += 1
    if log.count % 4 == 0:
        log.count -= 1
        log.close()
        log.count += 1
"""

# After the wait, a disk without ``finish`` looks as if ``claim`` had been lost, too.
LEASE = """
import time
from fencepost import Call, Model

class Job(Model):
    empty = "new"
    probes = [Call("status")]
    def status(self, state): return state, "done" if state == "old" else state
    def claim(self, state): return "claimed", None
    def finish(self, state): return "done", None
    def wait(self, state, seconds): return {"claimed": "new", "done": "old"}.get(state, state), None
    def actions(self, state):
        following = {"new": [Call("claim")], "claimed": [Call("finish")], "done": [Call("wait", (60,))]}
        return [Call("status"), *following.get(state, [])]

MODEL = Job()

def open(path): return Path(path)
def claim(file): _replace(file, str(time.time() + 30), "sync first", "sync directory")
def finish(file): _replace(file, "done", "sync first")
def status(file):
    text = file.read_text() if file.exists() else "0"
    if text == "done":
        return text
    return "claimed" if float(text) > time.time() else "new"
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    "source",
    [
        pytest.param(COUNTER.format(("sync first",)), id="directory never synced"),
        pytest.param(SQLITE.format("WAL", "NORMAL") + COUNTER_MODEL, id="WAL"),
        pytest.param(COUNTER.format(()) + COUNTER_MODEL + 'POWER_CUT = "nothing"', id="no guarantee"),
        pytest.param(IDS.format(REPAIR), id="repaired log"),
        pytest.param(WRITES_BEHIND, id="recurring states"),
        pytest.param(LEASE, id="expired lease"),
    ],
)
def test_losing_only_the_latest_calls_is_atomic(source, tmp_path):
    result = check(tmp_path, source)
    assert result.status is Status.PASSED, result.message


def test_the_result_that_no_state_allows_is_blamed(tmp_path):
    diagnostic = diagnostic_of(check(tmp_path, IDS.format("")))
    entries = [(entry.actor, entry.text) for entry in diagnostic.timeline if entry.role is not Role.ACCESS]
    assert entries == [
        (0, "add()"),
        (0, "returned 1"),
        (0, "add()"),
        (None, "power loss before add() returns; not on the disk: the sector at offset 0 of data"),
        (1, "count()"),
        (1, "returned 1"),
        (1, "add()"),
        (1, "returned 1"),
    ]
    assert (diagnostic.difference.subject, diagnostic.difference.expected) == ("add() returned", ("2",))
    # The first append can fail, too, but only the second one can on ext4.
    assert diagnostic.notes == ["losing only the last call before the power loss would not be a bug"]
    # The call reads the file after its sync, so it had not come that far.
    accesses = [entry.text for entry in diagnostic.timeline if entry.role is Role.ACCESS and entry.actor == 0]
    assert accesses.count("read data") == 1  # to sync it


def test_ext4_does_not_hide_a_file_that_is_overwritten_in_place(tmp_path):
    source = COUNTER.replace("_replace(file, str(value(file) + 1), *{})", "file.write_text(str(value(file) + 1))")
    diagnostic = diagnostic_of(check(tmp_path, source + COUNTER_MODEL))
    assert "erases data" in diagnostic.message
    assert EXT4_NOTE not in diagnostic.notes


def test_the_reproducer_shows_a_lost_call(tmp_path):
    diagnostic = diagnostic_of(
        check(tmp_path, COUNTER.format(("sync first",)) + COUNTER_MODEL + 'POWER_CUT = "durable"')
    )
    assert diagnostic.kind is Kind.ACKNOWLEDGED_WRITE_LOST
    assert (diagnostic.difference.actual, diagnostic.difference.expected) == ("0", ("3",))


def test_the_reproducer_shows_that_open_fails(tmp_path):
    strict_open = "def open(path):\n    if os.path.exists(path): int(Path(path).read_text())\n    return Path(path)\n"
    diagnostic = diagnostic_of(check(tmp_path, COUNTER.format(()) + COUNTER_MODEL + strict_open))
    assert diagnostic.notes[0].startswith("open() raised ValueError")
    assert EXT4_NOTE not in diagnostic.notes  # the first rename replaces no file


def test_the_reproducer_shows_a_corrupt_database(tmp_path):
    diagnostic = diagnostic_of(check(tmp_path, WITHOUT_JOURNAL + COUNTER_MODEL))
    assert diagnostic.notes[0].startswith("SQLite's integrity check reports")

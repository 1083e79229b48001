"""``forks`` lets a fork use the handle that its parent has opened."""

import pytest

from fencepost.gate.results import Reproduction
from fencepost.gate.runner import Check, Runner, Status
from fencepost.gate.techniques.forks.technique import FORKS
from tests.check_files import write_check_file
from tests.gate.techniques.counters import counter
from tests.gate.techniques.forks.locked_counters import (
    CLOSE_RELEASES,
    DIRECTORY,
    EXIT_RELEASES,
    FLOCK,
    LOCKF,
    NO_LOCK,
    UNLOCKS_BY_CLOSING,
    locked_counter,
)
from tests.gate.techniques.support import assert_passed, check_source, difference, run_program

pytestmark = pytest.mark.integration

LIBRARY = """
import os
from pathlib import Path

class Notes:
    def __init__(self, path):
        self.path = path
        self.owner = os.getpid()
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
        self.session.unlink(missing_ok=True)

class ForkSafeNotes(Notes):
    def close(self):
        if os.getpid() == self.owner:
            super().close()

class FinalizedNotes(ForkSafeNotes):
    def __del__(self):
        if os.getpid() != self.owner:
            Notes.close(self)
"""

CHECK_FILE = """
from notes import {notes_class}

FORKS = True

def open(path):
    return {notes_class}(path)

def add(notes, text: str):
    notes.add(text)

def all(notes):
    return notes.all()
"""

ADD_ONLY_FOR_THE_OWNER = """
import os

def add(notes, text: str):
    if notes.owner != os.getpid():
        raise RuntimeError
    notes.add(text)
"""

FORKED_DETACHES_THE_SESSION = """
def forked(notes):
    notes.session = notes.session.with_suffix(".fork")
    notes.session.touch()
"""

FORKED_TAKES_OWNERSHIP = """
def forked(notes):
    notes.owner = os.getpid()
"""

APPENDS_WITHOUT_ANY_LOCK = """
from pathlib import Path

THREADS = True
FORKS = True

def open(path):
    file = Path(path)
    file.touch()
    return file

def add(file, line=("a", "b")):
    with file.open("a") as notes:
        notes.write(line)

def count(file):
    return len(file.read_text())
"""

IN_THE_MIDDLE = Check("forks", "in the middle", seed=1, effort=0.2, patience_s=1)
EXIT_IN_THE_MIDDLE = Check("forks", "exit in the middle", seed=1, effort=0.2)

EXIT_HANDLER_FOR_EACH_HANDLE = """
import atexit

def open(path):
    notes = Notes(path)
    atexit.register(notes.close)
    return notes
"""

NEEDS_DIRECTORIES_OF_THE_IMPORT = """
import atexit, os, shutil, tempfile

media = tempfile.TemporaryDirectory()
templates = tempfile.mkdtemp()
atexit.register(shutil.rmtree, templates)

def add(counter):
    assert os.path.isdir(media.name) and os.path.isdir(templates)
    return counter.add()
"""


def check_notes(directory, notes_class, part, *, additions="", effort=0.3):
    (directory / "notes.py").write_text(LIBRARY)
    source = CHECK_FILE.format(notes_class=notes_class) + additions
    return check_source(directory, source, Check("forks", part, seed=1, effort=effort))


def test_a_fork_that_closes_the_session_of_its_parent_is_found(tmp_path):
    result = check_notes(tmp_path, "Notes", "add")
    assert result.status is Status.FAILED
    assert "in_a_copy(child)" in map(str.strip, result.reproducer)
    assert "RuntimeError: closed" in run_program(tmp_path, result.reproducer).stderr


def test_a_finalizer_that_closes_the_session_of_the_parent_is_found(tmp_path):
    result = check_notes(tmp_path, "FinalizedNotes", "add")
    assert result.status is Status.FAILED
    assert difference(result).endswith("raised RuntimeError: closed; expected no exception")
    assert result.finding.reproduction is Reproduction.CONFIRMED


@pytest.mark.slow
@pytest.mark.parametrize("part", ["add", "all", "at the same time"])
def test_a_handle_that_knows_its_process_passes(part, tmp_path):
    result = check_notes(tmp_path, "ForkSafeNotes", part)
    assert_passed(result)
    assert result.stats[FORKS] > 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("forked", "status"), [("", Status.FAILED), (FORKED_TAKES_OWNERSHIP, Status.PASSED)], ids=["without", "with"]
)
def test_a_fork_calls_forked_before_it_uses_the_handle(forked, status, tmp_path):
    additions = ADD_ONLY_FOR_THE_OWNER + forked
    assert check_notes(tmp_path, "ForkSafeNotes", "at the same time", additions=additions, effort=1).status is status


def test_a_fork_calls_forked_before_it_closes_the_handle(tmp_path):
    assert_passed(check_notes(tmp_path, "Notes", "add", additions=FORKED_DETACHES_THE_SESSION))


def test_a_fork_never_gets_a_lock_that_another_thread_was_holding(tmp_path):
    result = check_source(tmp_path, counter() + "THREADS = True\nFORKS = True\n", IN_THE_MIDDLE)
    assert result.message == "add() hangs in a forked process, although no call is running in its parent"
    assert any(line.strip().startswith("copied_within(process_a, ") for line in result.reproducer)


def test_a_target_without_locks_may_fork_in_the_middle_of_a_call(tmp_path):
    result = check_source(tmp_path, APPENDS_WITHOUT_ANY_LOCK, IN_THE_MIDDLE)
    assert_passed(result)
    assert result.stats[FORKS] > 0


def test_the_exit_handlers_of_earlier_handles_do_not_run_in_a_fork(tmp_path):
    additions = EXIT_HANDLER_FOR_EACH_HANDLE + FORKED_DETACHES_THE_SESSION
    assert_passed(check_notes(tmp_path, "Notes", "add", additions=additions, effort=0.1))


@pytest.mark.parametrize(
    ("lock", "cleanup", "ending", "release"),
    [
        (FLOCK, EXIT_RELEASES, "exits", "unlock a file"),
        (DIRECTORY, CLOSE_RELEASES, "closes the handle", "delete if empty: data.lock"),
    ],
    ids=["flock", "directory"],
)
def test_a_fork_that_releases_the_lock_of_its_parent_is_found(lock, cleanup, ending, release, tmp_path):
    result = check_source(tmp_path, locked_counter(lock, cleanup, checks_pid=False), EXIT_IN_THE_MIDDLE)
    assert result.message == f"add() is not safe if a forked child {ending} in the middle of it"
    assert f"in the child: {release}" in [entry.text for entry in result.finding.diagnostic.timeline]
    assert result.finding.reproduction is Reproduction.CONFIRMED


@pytest.mark.slow
@pytest.mark.parametrize("lock", [FLOCK, LOCKF, DIRECTORY], ids=["flock", "lockf", "directory"])
def test_a_fork_that_waits_for_its_turn_and_releases_only_its_own_lock_passes(lock, tmp_path):
    source = locked_counter(lock, CLOSE_RELEASES + EXIT_RELEASES)
    with Runner(write_check_file(tmp_path, source)) as runner:
        for part in ("at the same time", "in the middle", "exit in the middle"):
            result = runner.run(Check("forks", part, seed=1, effort=0.2))
            assert_passed(result)
            assert result.stats[FORKS] > 0


def test_a_fork_that_exits_keeps_the_temporary_directories_of_the_check_file(tmp_path):
    source = locked_counter(FLOCK) + NEEDS_DIRECTORIES_OF_THE_IMPORT
    assert_passed(check_source(tmp_path, source, Check("forks", "add", seed=1, effort=0.1)))


def test_a_race_that_needs_no_fork_is_not_blamed_on_one(tmp_path):
    assert_passed(check_source(tmp_path, locked_counter(NO_LOCK), EXIT_IN_THE_MIDDLE))


def test_a_fork_never_gets_a_flock_that_its_parent_releases_only_by_closing(tmp_path):
    result = check_source(tmp_path, locked_counter(UNLOCKS_BY_CLOSING), IN_THE_MIDDLE)
    assert result.message == "add() hangs in a forked process, although no call is running in its parent"
    assert result.finding.reproduction is Reproduction.CONFIRMED

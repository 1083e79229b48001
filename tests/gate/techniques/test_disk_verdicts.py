"""The verdicts of ``syscalls`` and ``power_cut`` on a word that is stored in a file in correct and incorrect ways."""

from dataclasses import replace

import pytest

from fencepost.findings.kinds import Trigger
from fencepost.gate.runner import Check, Runner, Status
from tests.gate.techniques.support import needs_strace

pytestmark = pytest.mark.slow

# A check file that ends in the middle of ``write``. Each of the constants below is a way to continue it.
CHECK_FILE = '''
import mmap
import os
import shutil
from contextlib import suppress
from pathlib import Path

from fencepost import Call, Model


class Word(Model):
    empty = ""
    probes = [Call("read")]

    def write(self, _state, word):
        return word, None

    def read(self, state):
        return state, state

    def actions(self, _state):
        return [Call("write", ("a",)), Call("write", ("b",)), Call("read")]


MODEL = Word()


def open(path):
    return Path(path)


def close(_file):
    pass


def read(file):
    return file.read_text() if file.exists() else ""


def write(file, word):
    """Store the word."""
'''
REPLACED = """
    file.with_suffix(".new").write_text(word)
    os.replace(file.with_suffix(".new"), file)
"""
IN_PLACE = """
    file.write_text(word)
"""
SYNCED = """
    with __builtins__["open"](file.with_suffix(".new"), "w") as new:
        new.write(word)
        new.flush()
        os.fsync(new.fileno())
    os.replace(file.with_suffix(".new"), file)
"""
DIRECTORY_SYNCED = """
    directory = os.open(file.parent, os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)
"""
IGNORES_ERRORS = """
    with suppress(OSError):
        file.with_suffix(".new").write_text(word)
        os.replace(file.with_suffix(".new"), file)
"""
IGNORES_RENAME_ERRORS = """
    file.with_suffix(".new").write_text(word)
    with suppress(OSError):
        os.rename(file.with_suffix(".new"), file{})
"""

ALL_SYNCED = """
    os.sync()
"""
THROUGH_A_DUPLICATE = """
    new = os.open(file.with_suffix(".new"), os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    copy = os.dup(new)
    os.writev(new, [word.encode()])
    {}
    os.close(copy)
    os.close(new)
    os.replace(file.with_suffix(".new"), file)
"""
THROUGH_MMAP = """
    new = file.with_suffix(".new")
    new.write_text("?")
    with __builtins__["open"](new, "r+b") as opened, mmap.mmap(opened.fileno(), 1) as memory:
        memory[:] = word.encode()
        {}
    new.replace(file)
"""
AS_DIRECTORY_NAME = """
    file.mkdir(exist_ok=True)
    before = next(file.iterdir(), None)
    if before:
        before.rename(file / word)
    else:
        (file / word).mkdir()
{}

def read(file):
    return next((child.name for child in file.iterdir()), "") if file.exists() else ""
"""
IN_RECREATED_DIRECTORY = """
    shutil.rmtree(file, ignore_errors=True)
    (file / "a" / "b").mkdir(parents=True)
    (file / "a" / "b" / "c").write_text(word)
{}

def read(file):
    return (file / "a" / "b" / "c").read_text() if file.exists() else ""
"""
AS_LINK_TARGET = """
    new = file.with_suffix(".new")
    new.unlink(missing_ok=True)
    new.symlink_to(word)
    new.replace(file)
{}

def read(file):
    return os.readlink(file) if file.is_symlink() else ""
"""
AS_PERMISSIONS = """
    file.touch(0o400 if word == "a" else 0o600)
    file.chmod(0o400 if word == "a" else 0o600)
{}

def read(file):
    return {{0o400: "a", 0o600: "b"}}[file.stat().st_mode & 0o700] if file.exists() else ""
"""

LOST_CALLS = "calls that a cut can take back"


def run_check(directory, write, technique="syscalls", part="write", seeds=6):
    """Run one check on this way to write a word, and return its result for each seed."""
    (directory / "word.py").write_text(CHECK_FILE + write)
    with Runner(directory / "word.py") as runner:
        (check,) = [check for check in runner.checks if check.technique == technique and check.part == part]
        return [runner.run(replace(check, seed=seed)) for seed in range(seeds)]


@needs_strace
def test_a_file_that_is_replaced_passes(tmp_path):
    results = run_check(tmp_path, REPLACED)
    assert {(result.status, result.message) for result in results} == {(Status.PASSED, "")}
    assert all(result.stats.by_key()["system calls cut"] > 5 for result in results)


@needs_strace
def test_a_file_that_is_written_in_place_is_lost_by_a_kill_and_on_a_full_disk(tmp_path):
    results = run_check(tmp_path, IN_PLACE)
    assert {result.status for result in results} == {Status.FAILED}
    assert {result.finding.diagnostic.trigger for result in results} == {Trigger.KILL, Trigger.IO_ERROR}


@needs_strace
@pytest.mark.parametrize(
    "write", [IGNORES_ERRORS, IGNORES_RENAME_ERRORS.format(""), IGNORES_RENAME_ERRORS.format(", src_dir_fd=0")]
)
def test_ignoring_a_disk_error_fails(write, tmp_path):
    assert {result.status for result in run_check(tmp_path, write)} == {Status.FAILED}


@needs_strace
@pytest.mark.parametrize(
    ("write", "guarantee", "status", "lost"),
    [
        (REPLACED, "atomic", Status.FAILED, {}),  # the new name may be on the disk before what is in the file
        (SYNCED, "atomic", Status.PASSED, {LOST_CALLS: 10}),
        (SYNCED, "durable", Status.FAILED, {LOST_CALLS: 10}),
        (SYNCED + DIRECTORY_SYNCED, "durable", Status.PASSED, {}),
        (IN_PLACE, "nothing", Status.PASSED, {LOST_CALLS: 10}),
    ],
)
def test_a_power_loss_leaves_what_was_synced(write, guarantee, status, lost, tmp_path):
    for result in run_check(tmp_path, f"{write}\nPOWER_CUT = {guarantee!r}\n", "power_cut", "1"):
        assert result.status is status, result.message
        assert {key: count for key, count in result.stats.by_key().items() if key == LOST_CALLS} == lost
        assert bool(result.stats.by_key().get("of them broken")) == (write in (REPLACED, IN_PLACE))


@needs_strace
@pytest.mark.parametrize(
    ("write", "guarantee", "status"),
    [
        (THROUGH_A_DUPLICATE.format("os.fsync(copy)") + ALL_SYNCED, "durable", Status.PASSED),
        (THROUGH_A_DUPLICATE.format("os.sync()"), "atomic", Status.PASSED),
        (THROUGH_A_DUPLICATE.format("os.sync()"), "durable", Status.FAILED),
        (THROUGH_A_DUPLICATE.format("pass") + ALL_SYNCED, "atomic", Status.FAILED),
        (THROUGH_MMAP.format("memory.flush()"), "atomic", Status.PASSED),
        (THROUGH_MMAP.format("pass"), "atomic", Status.FAILED),
        (AS_DIRECTORY_NAME.format(ALL_SYNCED), "durable", Status.PASSED),
        (AS_DIRECTORY_NAME.format(""), "durable", Status.FAILED),
        (IN_RECREATED_DIRECTORY.format(ALL_SYNCED), "nothing", Status.PASSED),
        (IN_RECREATED_DIRECTORY.format(ALL_SYNCED), "atomic", Status.FAILED),
        (AS_LINK_TARGET.format(ALL_SYNCED), "durable", Status.PASSED),
        (AS_LINK_TARGET.format(""), "durable", Status.FAILED),
        (AS_PERMISSIONS.format(ALL_SYNCED), "durable", Status.PASSED),
        (AS_PERMISSIONS.format(""), "durable", Status.FAILED),
    ],
)
def test_a_power_loss_is_simulated_however_the_word_is_stored(write, guarantee, status, tmp_path):
    for result in run_check(tmp_path, f"{write}\nPOWER_CUT = {guarantee!r}\n", "power_cut", "1", seeds=2):
        assert result.status is status, result.message


@needs_strace
def test_a_call_that_touches_no_file_is_skipped(tmp_path):
    results = run_check(tmp_path, AS_LINK_TARGET.format(""), part="read", seeds=1)
    assert [result.message for result in results] == ["the call uses no file"]


@needs_strace
def test_a_low_effort_does_not_skip_a_read_that_finds_no_file_at_first(tmp_path):
    without_model = CHECK_FILE.replace("MODEL = Word()", "").replace("write(file, word)", "write(file, word: str)")
    (tmp_path / "word.py").write_text(without_model + REPLACED)
    with Runner(tmp_path / "word.py") as runner:
        (check,) = [check for check in runner.checks if (check.technique, check.part) == ("syscalls", "read")]
        result = runner.run(replace(check, effort=0.1))
    assert (result.status, result.message) == (Status.PASSED, "")


def test_the_check_is_skipped_without_strace(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    assert {(result.message, *result.stats.by_key()) for result in run_check(tmp_path, REPLACED)} == {
        ("strace is not installed",)
    }


TWO_PAGES = """
import builtins, ctypes, mmap, os
POWER_CUT = "durable"
def _pwrite_with_dsync(file, data, offset):  # not every build of Python has os.RWF_DSYNC, which is 2
    vector = (ctypes.c_char_p * 2)(data, len(data))
    assert ctypes.CDLL(None).pwritev2(file, vector, 1, ctypes.c_long(offset), 2) == len(data)
def open(path):
    if not os.path.exists(path):
        with builtins.open(path + ".new", "wb") as new:
            new.write(bytes(8192))
        os.sync()
        os.rename(path + ".new", path)
        os.sync()
    return path
def get(path): return builtins.open(path, "rb").read()[4096]
def put(path, value=(1, 2)):
    data = bytes([value])
    with builtins.open(path, "r+b", buffering=0) as file, mmap.mmap(file.fileno(), 0) as memory:
        plain, synced = file.fileno(), os.open(path, os.O_WRONLY | os.O_DSYNC)
        {}
        os.close(synced)
"""


@needs_strace
@pytest.mark.parametrize(
    ("write", "status"),
    [
        ("memory[4096] = value; memory.flush(0, 4096)", Status.FAILED),
        ("memory[4096] = value; memory.flush(4096, 1)", Status.PASSED),
        ("memory[4096] = value; mmap.mmap(plain, 4096, offset=4096).flush()", Status.PASSED),
        ("memory[4096] = value; mmap.mmap(plain, 4096).flush()", Status.FAILED),
        ("os.pwrite(plain, data, 4096); os.pwrite(synced, b'x', 0)", Status.FAILED),
        ("os.pwrite(plain, data, 4096); os.write(synced, b'x')", Status.FAILED),
        ("os.pwrite(plain, data, 4096); _pwrite_with_dsync(plain, b'x', 0)", Status.FAILED),
        ("os.pwrite(synced, data, 4096)", Status.PASSED),
        ("os.lseek(synced, 4096, 0); os.writev(synced, [data])", Status.PASSED),
        ("_pwrite_with_dsync(plain, data, 4096)", Status.PASSED),
    ],
)
def test_a_ranged_sync_covers_only_its_pages(write, status, tmp_path):
    (tmp_path / "pages.py").write_text(TWO_PAGES.format(write))
    with Runner(tmp_path / "pages.py") as runner:
        result = runner.run(Check("power_cut", "1", effort=0.1))
    assert result.status is status, result.message
    assert result.stats.by_key()["disks after a power cut"]

"""The verdicts of ``syscalls`` and ``power_cut`` on a word that is stored in a file in correct and incorrect ways."""

from dataclasses import replace

import pytest

from fencepost.runner import Check, Runner
from tests.techniques.disk.support import needs_strace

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
    assert {(result.verdict, result.headline) for result in results} == {("right", "")}
    assert all(result.did["system calls cut"] > 5 for result in results)


@needs_strace
def test_a_file_that_is_written_in_place_is_lost_by_a_kill_and_on_a_full_disk(tmp_path):
    results = run_check(tmp_path, IN_PLACE)
    assert {result.verdict for result in results} == {"wrong"}
    assert {"is killed" in "".join(result.program) for result in results} == {True, False}


@needs_strace
@pytest.mark.parametrize(
    "write", [IGNORES_ERRORS, IGNORES_RENAME_ERRORS.format(""), IGNORES_RENAME_ERRORS.format(", src_dir_fd=0")]
)
def test_ignoring_a_disk_error_fails(write, tmp_path):
    assert {result.verdict for result in run_check(tmp_path, write)} == {"wrong"}


@needs_strace
@pytest.mark.parametrize(
    ("write", "guarantee", "verdict", "lost"),
    [
        (REPLACED, "atomic", "wrong", {}),  # the new name may be on the disk before what is in the file
        (SYNCED, "atomic", "right", {LOST_CALLS: 10}),
        (SYNCED, "durable", "wrong", {LOST_CALLS: 10}),
        (SYNCED + DIRECTORY_SYNCED, "durable", "right", {}),
        (IN_PLACE, "nothing", "right", {LOST_CALLS: 10}),
    ],
)
def test_a_power_loss_leaves_what_was_synced(write, guarantee, verdict, lost, tmp_path):
    for result in run_check(tmp_path, f"{write}\nPOWER_CUT = {guarantee!r}\n", "power_cut", "1"):
        assert result.verdict == verdict, result.headline
        assert {key: count for key, count in result.did.items() if key == LOST_CALLS} == lost
        assert bool(result.did["of them broken"]) == (write in (REPLACED, IN_PLACE))


@needs_strace
@pytest.mark.parametrize(
    ("write", "guarantee", "verdict"),
    [
        (THROUGH_A_DUPLICATE.format("os.fsync(copy)") + ALL_SYNCED, "durable", "right"),
        (THROUGH_A_DUPLICATE.format("os.sync()"), "atomic", "right"),
        (THROUGH_A_DUPLICATE.format("os.sync()"), "durable", "wrong"),
        (THROUGH_A_DUPLICATE.format("pass") + ALL_SYNCED, "atomic", "wrong"),
        (THROUGH_MMAP.format("memory.flush()"), "atomic", "right"),
        (THROUGH_MMAP.format("pass"), "atomic", "wrong"),
        (AS_DIRECTORY_NAME.format(ALL_SYNCED), "durable", "right"),
        (AS_DIRECTORY_NAME.format(""), "durable", "wrong"),
        (IN_RECREATED_DIRECTORY.format(ALL_SYNCED), "nothing", "right"),
        (IN_RECREATED_DIRECTORY.format(ALL_SYNCED), "atomic", "wrong"),
        (AS_LINK_TARGET.format(ALL_SYNCED), "durable", "right"),
        (AS_LINK_TARGET.format(""), "durable", "wrong"),
        (AS_PERMISSIONS.format(ALL_SYNCED), "durable", "right"),
        (AS_PERMISSIONS.format(""), "durable", "wrong"),
    ],
)
def test_a_power_loss_is_simulated_however_the_word_is_stored(write, guarantee, verdict, tmp_path):
    for result in run_check(tmp_path, f"{write}\nPOWER_CUT = {guarantee!r}\n", "power_cut", "1", seeds=2):
        assert result.verdict == verdict, result.headline


@needs_strace
def test_a_call_that_touches_no_file_is_skipped(tmp_path):
    results = run_check(tmp_path, AS_LINK_TARGET.format(""), part="read", seeds=1)
    assert [result.headline for result in results] == ["read touches no file"]


def test_the_check_is_skipped_without_strace(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    assert {(result.headline, *result.did) for result in run_check(tmp_path, REPLACED)} == {("needs strace",)}


TWO_PAGES = """
import builtins, mmap, os
POWER_CUT = "durable"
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
    ("write", "verdict"),
    [
        ("memory[4096] = value; memory.flush(0, 4096)", "wrong"),
        ("memory[4096] = value; memory.flush(4096, 1)", "right"),
        ("memory[4096] = value; mmap.mmap(plain, 4096, offset=4096).flush()", "right"),
        ("memory[4096] = value; mmap.mmap(plain, 4096).flush()", "wrong"),
        ("os.pwrite(plain, data, 4096); os.pwrite(synced, b'x', 0)", "wrong"),
        ("os.pwrite(plain, data, 4096); os.write(synced, b'x')", "wrong"),
        ("os.pwrite(plain, data, 4096); os.pwritev(plain, [b'x'], 0, os.RWF_DSYNC)", "wrong"),
        ("os.pwrite(synced, data, 4096)", "right"),
        ("os.lseek(synced, 4096, 0); os.writev(synced, [data])", "right"),
        ("os.pwritev(plain, [data], 4096, os.RWF_DSYNC)", "right"),
    ],
)
def test_a_ranged_sync_covers_only_its_pages(write, verdict, tmp_path):
    (tmp_path / "pages.py").write_text(TWO_PAGES.format(write))
    with Runner(tmp_path / "pages.py") as runner:
        result = runner.run(Check("power_cut", "1", effort=0.1))
    assert result.verdict == verdict, result.headline
    assert result.did["disks after a power cut"]

"""A word on the disk, kept in right and in wrong ways: neither SQLite nor tables are needed for a verdict."""

from __future__ import annotations

import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from fencepost.runner import Check, Result, Runner

SYSTEM = '''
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
    """How a word is written."""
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
FOLDER_SYNCED = """
    folder = os.open(file.parent, os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)
"""
SILENT = f"""
    with suppress(OSError):
        {"; ".join(REPLACED.split(chr(10) + "    ")[1:])}
"""
SILENT_RENAME = """
    file.with_suffix(".new").write_text(word)
    with suppress(OSError):
        os.rename(file.with_suffix(".new"), file{})
"""

ALL_SYNCED = """
    os.sync()
"""
BY_A_COPY = """
    new = os.open(file.with_suffix(".new"), os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    copy = os.dup(new)
    os.writev(new, [word.encode()])
    {}
    os.close(copy)
    os.close(new)
    os.replace(file.with_suffix(".new"), file)
"""
IN_MEMORY = """
    new = file.with_suffix(".new")
    new.write_text("?")
    with __builtins__["open"](new, "r+b") as opened, mmap.mmap(opened.fileno(), 1) as memory:
        memory[:] = word.encode()
        {}
    new.replace(file)
"""
NAME_OF_A_FOLDER = """
    file.mkdir(exist_ok=True)
    before = next(file.iterdir(), None)
    before.rename(file / word) if before else (file / word).mkdir()
{}

def read(file):
    return next((each.name for each in file.iterdir()), "") if file.exists() else ""
"""
FOLDER_MADE_AGAIN = """
    shutil.rmtree(file, ignore_errors=True)
    (file / "a" / "b").mkdir(parents=True)
    (file / "a" / "b" / "c").write_text(word)
{}

def read(file):
    return (file / "a" / "b" / "c").read_text() if file.exists() else ""
"""
WHERE_A_LINK_LEADS = """
    new = file.with_suffix(".new")
    new.unlink(missing_ok=True)
    new.symlink_to(word)
    new.replace(file)
{}

def read(file):
    return os.readlink(file) if file.is_symlink() else ""
"""
PERMISSIONS = """
    file.touch(0o400 if word == "a" else 0o600)
    file.chmod(0o400 if word == "a" else 0o600)
{}

def read(file):
    return {{0o400: "a", 0o600: "b"}}[file.stat().st_mode & 0o700] if file.exists() else ""
"""

needs_strace = pytest.mark.skipif(not shutil.which("strace"), reason="there is no strace")


def results(folder: Path, write: str, technique: str = "syscalls", part: str = "write", seeds: int = 6) -> list[Result]:
    """What the technique says of writing a word in this way, each time with another seed."""
    (folder / "word.py").write_text(SYSTEM + write)
    with Runner(folder / "word.py") as runner:
        checks = [check for check in runner.checks if (check.technique, check.part) == (technique, part)]
        return [runner.run(replace(check, seed=seed)) for check in checks for seed in range(seeds)]


@needs_strace
def test_a_file_that_is_replaced_is_right(tmp_path: Path) -> None:
    said = results(tmp_path, REPLACED)
    assert {(result.verdict, result.headline) for result in said} == {("right", "")}
    assert all(result.did["system calls cut"] > 5 for result in said)


@needs_strace
def test_a_file_that_is_written_in_place_is_lost_in_a_death_and_on_a_full_disk(tmp_path: Path) -> None:
    said = results(tmp_path, IN_PLACE)
    assert {result.verdict for result in said} == {"wrong"}
    assert {"is killed" in "".join(result.program) for result in said} == {True, False}


@needs_strace
@pytest.mark.parametrize("write", [SILENT, SILENT_RENAME.format(""), SILENT_RENAME.format(", src_dir_fd=0")])
def test_an_error_of_the_disk_must_not_count_as_done(write: str, tmp_path: Path) -> None:
    assert {result.verdict for result in results(tmp_path, write)} == {"wrong"}


@needs_strace
@pytest.mark.parametrize(
    ("write", "promise", "verdict", "lost"),
    [
        (REPLACED, "atomic", "wrong", {}),  # the new name may be on the disk before what is in the file
        (SYNCED, "atomic", "right", {"calls that a cut can take back": 10}),
        (SYNCED, "durable", "wrong", {"calls that a cut can take back": 10}),
        (SYNCED + FOLDER_SYNCED, "durable", "right", {}),
        (IN_PLACE, "nothing", "right", {"calls that a cut can take back": 10}),
    ],
)
def test_a_power_cut_leaves_what_was_synced(
    write: str, promise: str, verdict: str, lost: dict[str, int], tmp_path: Path
) -> None:
    for result in results(tmp_path, f"{write}\nPOWER_CUT = {promise!r}\n", "power_cut", "1"):
        assert result.verdict == verdict, result.headline
        assert {word: count for word, count in result.did.items() if "take back" in word} == lost
        assert bool(result.did["of them broken"]) == (write in (REPLACED, IN_PLACE))


@needs_strace
@pytest.mark.parametrize(
    ("write", "promise", "verdict"),
    [
        (BY_A_COPY.format("os.fsync(copy)") + ALL_SYNCED, "durable", "right"),
        (BY_A_COPY.format("os.sync()"), "atomic", "right"),
        (BY_A_COPY.format("os.sync()"), "durable", "wrong"),
        (BY_A_COPY.format("pass") + ALL_SYNCED, "atomic", "wrong"),
        (IN_MEMORY.format("memory.flush()"), "atomic", "right"),
        (IN_MEMORY.format("pass"), "atomic", "wrong"),
        (NAME_OF_A_FOLDER.format(ALL_SYNCED), "durable", "right"),
        (NAME_OF_A_FOLDER.format(""), "durable", "wrong"),
        (FOLDER_MADE_AGAIN.format(ALL_SYNCED), "nothing", "right"),
        (FOLDER_MADE_AGAIN.format(ALL_SYNCED), "atomic", "wrong"),
        (WHERE_A_LINK_LEADS.format(ALL_SYNCED), "durable", "right"),
        (WHERE_A_LINK_LEADS.format(""), "durable", "wrong"),
        (PERMISSIONS.format(ALL_SYNCED), "durable", "right"),
        (PERMISSIONS.format(""), "durable", "wrong"),
    ],
)
def test_a_power_cut_is_understood_however_it_is_written(
    write: str, promise: str, verdict: str, tmp_path: Path
) -> None:
    for result in results(tmp_path, f"{write}\nPOWER_CUT = {promise!r}\n", "power_cut", "1", seeds=2):
        assert result.verdict == verdict, result.headline


@needs_strace
def test_a_call_that_touches_no_file_is_said_to_do_so(tmp_path: Path) -> None:
    said = results(tmp_path, WHERE_A_LINK_LEADS.format(""), part="read", seeds=1)
    assert [result.headline for result in said] == ["read touches no file"]


def test_nothing_is_tried_without_strace(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    assert {(result.headline, *result.did) for result in results(tmp_path, REPLACED)} == {("needs strace",)}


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

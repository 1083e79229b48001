"""Random programs on real files: what strace shows of them must be what the kernel has made of them."""

from __future__ import annotations

import os
import random
import shutil
import stat
import tempfile
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from multiprocessing.connection import Connection
from pathlib import Path
from threading import Thread

import pytest
from hypothesis import given, settings
from hypothesis import strategies as choice

from fencepost.engine.process import Process
from fencepost.storage.files import Files, Image, scratch_directory
from fencepost.techniques.disk import recorder as writes
from fencepost.techniques.disk import strace
from fencepost.techniques.disk.simulator import SECTOR, STORAGE, Disk, Name

needs_strace = pytest.mark.skipif(not shutil.which("strace"), reason="there is no strace")
NAMES = ("a", "b", "c", "d", "d/a", "d/b", "d/e", "d/e/a")
BEGINNING = (
    ("make a folder", "d", "", 0),
    ("make a folder", "d/e", "", 0),
    ("replace", "a", "", 700),
    ("replace", "d/a", "", 20),
    ("link by name", "b", "a", 0),
)
Operation = tuple[str, str, str, int]
"""What is done to two files, and with how many bytes."""


def open_(path: Path, flags: int = 0) -> int:
    return os.open(path, os.O_WRONLY | os.O_CREAT | flags, 0o666)


def write_somewhere(one: Path, _other: Path, size: int) -> None:
    file = os.open(one, os.O_RDWR | os.O_CREAT)
    os.writev(file, [b"ab" * size, b"cd"])
    os.pwritev(file, [b"1", b"2"], size)
    os.lseek(file, 3, os.SEEK_SET)
    os.read(file, size)
    os.write(file, b"read")
    os.close(file)


def write_by_copies(one: Path, _other: Path, size: int) -> None:
    file = open_(one, os.O_DSYNC)
    copy = os.dup(file)
    os.dup2(file, 77)
    os.write(copy, b"c" * size)
    os.close(file)
    os.write(77, b"77")
    os.close(copy)
    os.close(77)


def write_in_two_processes(one: Path, other: Path, size: int) -> None:
    file = open_(one)
    if (child := os.fork()) == 0:
        try:
            os.write(file, b"child")
            os.close(file)
            os.write(open_(other), b"o" * size)
        finally:
            os._exit(0)
    os.waitpid(child, 0)
    os.write(file, b"parent")
    os.close(file)


def write_in_two_threads(one: Path, other: Path, size: int) -> None:
    def write(path: Path) -> None:
        with suppress(OSError), path.open("wb", buffering=0) as file:
            for _ in range(3):
                file.write(b"w" * size)
                os.fsync(file.fileno())

    threads = [Thread(target=write, args=[path]) for path in (one, other)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def write_without_a_name(one: Path, _other: Path, size: int) -> None:
    file = os.open(one.parent, os.O_TMPFILE | os.O_WRONLY, 0o600)
    os.write(file, b"t" * size)
    os.link(f"/proc/self/fd/{file}", one, src_dir_fd=0, follow_symlinks=True)
    os.write(file, b"more")
    os.close(file)


def copy_parts(one: Path, other: Path, size: int) -> None:
    source, into = os.open(one, os.O_RDONLY), open_(other)
    os.copy_file_range(source, into, 5)
    os.copy_file_range(source, into, size, 3, size)
    os.copy_file_range(source, into, 5)


def work_in_the_folder(one: Path, other: Path, size: int) -> None:
    before, folder = os.getcwd(), os.open(one.parent, os.O_RDONLY)
    os.chdir(folder)
    try:
        Path(one.name).write_bytes(b"f" * size)
        os.rename(one.name, other, src_dir_fd=folder)
    finally:
        os.chdir(before)
        os.close(folder)


def move_from_elsewhere(one: Path, _other: Path, size: int) -> None:
    file, path = tempfile.mkstemp()
    os.write(file, b"e" * size)
    os.replace(path, one)


def sync(one: Path, _other: Path, _size: int) -> None:
    file = os.open(one, os.O_RDONLY)
    os.fsync(file)
    os.close(file)


OPERATIONS: Mapping[str, Callable[[Path, Path, int], object]] = {
    "replace": lambda one, _, size: one.write_bytes(b"r" * size),
    "append": lambda one, _, size: os.write(open_(one, os.O_APPEND), b"a" * size),
    "write somewhere": write_somewhere,
    "write by copies": write_by_copies,
    "write in two processes": write_in_two_processes,
    "write in two threads": write_in_two_threads,
    "write without a name": write_without_a_name,
    "copy": lambda one, other, _: shutil.copy2(one, other),
    "copy parts": copy_parts,
    "truncate": lambda one, _, size: os.truncate(one, size),
    "permit": lambda one, _, size: one.chmod(0o400 + size % 0o100),
    "touch": lambda one, _, size: os.utime(one, ns=(size, size)),
    "make a folder": lambda one, _, __: one.mkdir(),
    "delete": lambda one, _, __: shutil.rmtree(one) if one.is_dir() else one.unlink(),
    "rename": lambda one, other, _: one.rename(other),
    "link": lambda one, other, _: os.link(one, other),
    "link by name": lambda one, other, size: one.symlink_to(other if size % 2 else other.name),
    "work in the folder": work_in_the_folder,
    "move from elsewhere": move_from_elsewhere,
    "sync": sync,
    "sync the folder": lambda one, _, __: sync(one.parent, one, 0),
    "sync all": lambda _, __, ___: os.sync(),
}
PROGRAMS = choice.lists(
    choice.tuples(*map(choice.sampled_from, (sorted(OPERATIONS), NAMES, NAMES)), choice.integers(0, 900)), max_size=20
)


def run(program: Sequence[Operation], folder: Path) -> writes.Watcher:
    """Run the program in this folder, and watch it."""

    def work(pipe: Connection) -> None:
        os.chdir(folder.parent)
        tempfile.tempdir = str(folder.parent)
        strace.wait_for_strace(pipe)
        for name, one, other, size in (*BEGINNING, *program):
            try:
                OPERATIONS[name](folder / one, folder / other, size)
            except OSError:  # there is no such file, or it is a folder: that changes nothing, or a part
                continue
        pipe.send(writes.OVER)

    folder.mkdir()
    watcher = writes.Watcher(folder)
    watcher.has_returned = True
    with Process(work) as process, strace.traced(process, writes.CALLS, *writes.OPTIONS) as lines:
        watcher.watch(process, lines)
    return watcher


def told(image: Image) -> dict[str, tuple[int, bytes, list[str]]]:
    """What a program sees in the folder, but for the times."""
    numbers = [(kept.number, name) for name, kept in image.items()]
    return {
        name: (kept.mode, kept.content, sorted(other for number, other in numbers if number == kept.number))
        for name, kept in image.items()
    }


@needs_strace
@settings(max_examples=60, deadline=None)
@given(PROGRAMS)
def test_what_strace_shows_is_what_the_kernel_has_made(program: Sequence[Operation]) -> None:
    with scratch_directory() as folder:
        disk = run(program, folder / "storage").disk
        assert told(disk.files({})) == told(Files().save(folder / "storage"))


@needs_strace
@settings(max_examples=30, deadline=None)
@given(PROGRAMS)
def test_a_folder_comes_back_as_it_was(program: Sequence[Operation]) -> None:
    with scratch_directory() as folder:
        run(program, folder / "storage")
        image = Files().save(folder / "storage")
        Files().load(folder / "storage", image)
        again = Files().save(folder / "storage")
        assert told(again) == told(image)
        assert {name: kept.changed_ns for name, kept in again.items()} == {
            name: kept.changed_ns for name, kept in image.items()
        }


@needs_strace
@settings(max_examples=60, deadline=None)
@given(PROGRAMS, choice.randoms(use_true_random=False))
def test_a_power_cut_leaves_only_what_was_there_and_all_that_was_synced(
    program: Sequence[Operation], chance: random.Random
) -> None:
    with scratch_directory() as folder:
        changes = run(program, folder / "storage").changes
    disk, unsynced = Disk(), set[object]()
    names, sizes = set[tuple[Name, int | None]](), defaultdict[int, set[int]](lambda: {0})  # a new file was empty
    sectors = defaultdict[tuple[int, int], set[bytes]](lambda: {bytes(SECTOR)})
    for what, arguments in changes:
        disk.apply(what, arguments)
        names |= {*disk.now.items()}
        for number, (_, data, *_) in disk.seen.items():
            sizes[number].add(len(data))
            for at in range(0, len(data), SECTOR):
                sectors[number, at].add(bytes(data[at : at + SECTOR]).ljust(SECTOR, b"\0"))
        if what == "see":
            (kept,) = arguments
            unsynced |= {kept.number} if kept.content != disk.safe[kept.number].content else set()
        elif what == "sync":
            unsynced.discard(arguments[0])
        elif what == "sync_all":
            unsynced.clear()
            assert not disk.pending
    for missing, reached in disk.cuts(chance, 20):
        image = disk.files(reached)
        folders = [kept.number for kept in image.values() if stat.S_ISDIR(kept.mode)]
        assert len({*folders}) == len(folders), missing
        numbers = {"": STORAGE} | {name: kept.number for name, kept in image.items()}
        for path, kept in image.items():
            number, content, (inside, _, name) = kept.number, kept.content, path.rpartition("/")
            assert ((numbers[inside], name), number) in names, missing
            assert number in unsynced or content == disk.seen[number].content, missing
            assert len(content) in sizes[number], missing
            for at in range(0, len(content), SECTOR):
                sector = content[at : at + SECTOR]
                assert any(value.startswith(sector) for value in sectors[number, at]), missing

"""Random programs run on real files. Replaying their recording must give what the kernel has made of them."""

import ctypes
import os
import shutil
import stat
import tempfile
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from threading import Thread
from typing import NamedTuple

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fencepost.gate.building_blocks.strace import Message, wait_for_strace
from fencepost.gate.engine.fork import Fork
from fencepost.gate.techniques.power_cut.crash_states import crash_states
from fencepost.gate.techniques.power_cut.events import (
    ROOT_DIRECTORY,
    AllSynced,
    FileChanged,
    FileSynced,
    Name,
    NamesChanged,
)
from fencepost.gate.techniques.power_cut.recorder import record
from fencepost.gate.techniques.power_cut.simulator import SimulatedDisk
from fencepost.gate.techniques.power_cut.units import SECTOR_BYTES
from fencepost.storage.files.directory import restore_directory, snapshot_directory
from fencepost.storage.scratch import scratch_directory
from tests.gate.techniques.support import needs_strace

pytestmark = needs_strace

PATHS = ("a", "b", "c", "d", "d/a", "d/b", "d/e", "d/e/a")
UNUSED_DESCRIPTOR = 77
OPERATIONS = []


def operation(function):
    """Let the random programs use this function. It gets two paths and a number of bytes."""
    OPERATIONS.append(function)
    return function


def open_for_writing(path, flags=0):
    return os.open(path, os.O_WRONLY | os.O_CREAT | flags, 0o666)


@operation
def overwrite(path, _other, size):
    path.write_bytes(b"r" * size)


@operation
def append(path, _other, size):
    os.write(open_for_writing(path, os.O_APPEND), b"a" * size)


@operation
def write_at_several_offsets(path, _other, size):
    file = os.open(path, os.O_RDWR | os.O_CREAT)
    os.writev(file, [b"ab" * size, b"cd"])
    os.pwritev(file, [b"1", b"2"], size)
    os.lseek(file, 3, os.SEEK_SET)
    os.read(file, size)
    os.write(file, b"read")
    os.close(file)


@operation
def write_through_duplicated_descriptors(path, _other, size):
    file = open_for_writing(path, os.O_DSYNC)
    duplicate = os.dup(file)
    os.dup2(file, UNUSED_DESCRIPTOR)
    os.write(duplicate, b"c" * size)
    os.close(file)
    os.write(UNUSED_DESCRIPTOR, b"77")
    os.close(duplicate)
    os.close(UNUSED_DESCRIPTOR)


@operation
def write_in_two_processes(path, other, size):
    file = open_for_writing(path)
    child = os.fork()
    if child == 0:
        try:
            os.write(file, b"child")
            os.close(file)
            os.write(open_for_writing(other), b"o" * size)
        finally:
            os._exit(0)
    os.waitpid(child, 0)
    os.write(file, b"parent")
    os.close(file)


@operation
def write_in_two_threads(path, other, size):
    def write(target):
        with suppress(OSError), target.open("wb", buffering=0) as file:
            for _ in range(3):
                file.write(b"w" * size)
                os.fsync(file.fileno())

    threads = [Thread(target=write, args=[target]) for target in (path, other)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


@operation
def write_before_linking(path, _other, size):
    file = os.open(path.parent, os.O_TMPFILE | os.O_WRONLY, 0o600)
    os.write(file, b"t" * size)
    os.link(f"/proc/self/fd/{file}", path, src_dir_fd=0, follow_symlinks=True)
    os.write(file, b"more")
    os.close(file)


@operation
def copy(path, other, _size):
    shutil.copy2(path, other)


def copy_file_range(source, destination, size, *offsets):
    """A Python that was built for an old C library lacks this function in ``os``."""
    source_at, destination_at = [ctypes.byref(ctypes.c_int64(each)) for each in offsets] or [None, None]
    library = ctypes.CDLL(None, use_errno=True)
    if library.copy_file_range(source, source_at, destination, destination_at, ctypes.c_size_t(size), 0) < 0:
        raise OSError(ctypes.get_errno(), "copy_file_range")


@operation
def copy_ranges(path, other, size):
    source = os.open(path, os.O_RDONLY)
    destination = open_for_writing(other)
    copy_file_range(source, destination, 5)
    copy_file_range(source, destination, size, 3, size)
    copy_file_range(source, destination, 5)


@operation
def truncate(path, _other, size):
    os.truncate(path, size)


@operation
def change_permissions(path, _other, size):
    path.chmod(0o400 + size % 0o100)


@operation
def touch(path, _other, size):
    os.utime(path, ns=(size, size))


@operation
def make_directory(path, _other, _size):
    path.mkdir()


@operation
def delete(path, _other, _size):
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink()


@operation
def rename(path, other, _size):
    path.rename(other)


@operation
def hard_link(path, other, _size):
    os.link(path, other)


@operation
def symlink(path, other, size):
    path.symlink_to(other if size % 2 else other.name)


@operation
def use_relative_paths(path, other, size):
    working_directory = os.getcwd()
    directory = os.open(path.parent, os.O_RDONLY)
    os.chdir(directory)
    try:
        Path(path.name).write_bytes(b"f" * size)
        os.rename(path.name, other, src_dir_fd=directory)
    finally:
        os.chdir(working_directory)
        os.close(directory)


@operation
def move_in_from_outside(path, _other, size):
    file, outside = tempfile.mkstemp()
    os.write(file, b"e" * size)
    os.replace(outside, path)


@operation
def sync_file(path, _other, _size):
    file = os.open(path, os.O_RDONLY)
    os.fsync(file)
    os.close(file)


@operation
def sync_directory(path, other, size):
    sync_file(path.parent, other, size)


@operation
def sync_all(_path, _other, _size):
    os.sync()


class Step(NamedTuple):
    operation: Callable
    path: str
    other: str = ""
    size: int = 0


PROLOGUE = (
    Step(make_directory, "d"),
    Step(make_directory, "d/e"),
    Step(overwrite, "a", size=700),
    Step(overwrite, "d/a", size=20),
    Step(symlink, "b", "a"),
)
STEPS = st.builds(
    Step, st.sampled_from(OPERATIONS), st.sampled_from(PATHS), st.sampled_from(PATHS), st.integers(0, 900)
)
PROGRAMS = st.lists(STEPS, max_size=20)


def record_program(program, directory):
    """Run the program in a new directory, and return its events."""

    def run(pipe):
        os.chdir(directory.parent)
        tempfile.tempdir = str(directory.parent)
        wait_for_strace(pipe)
        pipe.send(Message.CALL_RETURNED)  # ends the setup, whose directories would count as durable
        for step in (*PROLOGUE, *program):
            with suppress(OSError):  # such as a missing file; the step may still have changed something
                step.operation(directory / step.path, directory / step.other, step.size)
        pipe.send(Message.FINISHED)

    directory.mkdir()
    with Fork(run) as process:
        return record(process, directory).events


def without_times(snapshot):
    """Return the mode, the content and all hard links of each path."""
    links = defaultdict(set)
    for path, entry in snapshot.items():
        links[entry.inode].add(path)
    return {path: (entry.mode, entry.content, links[entry.inode]) for path, entry in snapshot.items()}


def times(snapshot):
    return {path: entry.mtime_ns for path, entry in snapshot.items()}


def sectors(content):
    return {offset: content[offset : offset + SECTOR_BYTES] for offset in range(0, len(content), SECTOR_BYTES)}


class History:
    """Every value that a name, a size or a sector has ever had, and which files are synced."""

    def __init__(self):
        self.names = set()
        self.sizes = defaultdict(lambda: {0})  # a new file is empty
        self.sectors = defaultdict(lambda: {bytes(SECTOR_BYTES)})
        self.latest_content = {ROOT_DIRECTORY: b""}
        self.synced_content = {}
        self.unsynced_files = set()

    def add(self, event):
        match event:
            case NamesChanged(updates):
                self.names.update(updates.items())
            case FileChanged(entry):
                self.add_entry(entry)
            case FileSynced(file):
                self.synced_content[file] = self.latest_content[file]
                self.unsynced_files.discard(file)
            case AllSynced():
                self.synced_content = dict(self.latest_content)
                self.unsynced_files.clear()

    def add_entry(self, entry):
        file = entry.inode
        self.latest_content[file] = entry.content
        self.sizes[file].add(len(entry.content))
        for offset, sector in sectors(entry.content).items():
            self.sectors[file, offset].add(sector.ljust(SECTOR_BYTES, b"\0"))
        initial_content = entry.content if stat.S_ISLNK(entry.mode) else b""
        if entry.content != self.synced_content.setdefault(file, initial_content):
            self.unsynced_files.add(file)

    def assert_explains(self, snapshot, loss):
        directories = [entry.inode for entry in snapshot.values() if stat.S_ISDIR(entry.mode)]
        assert len(set(directories)) == len(directories), loss
        for path, entry in snapshot.items():
            file = entry.inode
            parent, _, basename = path.rpartition("/")
            directory = snapshot[parent].inode if parent else ROOT_DIRECTORY
            assert (Name(directory, basename), file) in self.names, loss
            assert file in self.unsynced_files or entry.content == self.latest_content[file], loss
            assert len(entry.content) in self.sizes[file], loss
            for offset, sector in sectors(entry.content).items():
                assert any(value.startswith(sector) for value in self.sectors[file, offset]), loss


@pytest.mark.slow
@settings(max_examples=60, deadline=None)
@given(PROGRAMS)
def test_replaying_a_recording_gives_the_real_files(program):
    disk = SimulatedDisk()
    with scratch_directory() as scratch:
        for event in record_program(program, scratch / "storage"):
            disk.apply(event)
        real = snapshot_directory(scratch / "storage")
    assert without_times(disk.after_power_loss({})) == without_times(real)


@pytest.mark.slow
@settings(max_examples=30, deadline=None)
@given(PROGRAMS)
def test_restoring_a_snapshot_gives_the_same_directory(program):
    with scratch_directory() as scratch:
        directory = scratch / "storage"
        record_program(program, directory)
        snapshot = snapshot_directory(directory)
        restore_directory(directory, snapshot)
        restored = snapshot_directory(directory)
    assert without_times(restored) == without_times(snapshot)
    assert times(restored) == times(snapshot)


@pytest.mark.slow
@settings(max_examples=60, deadline=None)
@given(PROGRAMS, st.randoms(use_true_random=False))
def test_a_power_loss_keeps_what_was_synced_and_invents_nothing(program, random):
    with scratch_directory() as scratch:
        events = record_program(program, scratch / "storage")
    disk = SimulatedDisk()
    history = History()
    for event in events:
        disk.apply(event)
        history.add(event)
        if isinstance(event, AllSynced):
            assert not disk.unsynced_writes()
    for cutoffs in crash_states(disk, random, samples=20):
        history.assert_explains(disk.after_power_loss(cutoffs), cutoffs)

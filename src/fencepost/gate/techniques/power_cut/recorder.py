"""Record what a forked process changes in a directory, and what it syncs.

The process stops after each system call that may change a file, and a snapshot of the directory shows what has changed.
So there is no need to model what the kernel does with descriptors, positions, links, forks and shared memory. Only
syncs leave no trace in the files; they are read from the output of strace.

``msync``, and writes with ``O_DSYNC`` or ``O_SYNC``, sync only the affected pages and the size of the file.
"""

import contextlib
import itertools
import os
import re
import stat
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from time import monotonic_ns

from fencepost.base.errors import Unsupported
from fencepost.gate.building_blocks.strace import Message, traced
from fencepost.gate.building_blocks.syscall_table import KIND_OF_SYSCALL, SyscallKind
from fencepost.gate.engine.fork import Fork
from fencepost.gate.techniques.power_cut.events import (
    ROOT_DIRECTORY,
    AllSynced,
    CallReturned,
    DiskTrace,
    Event,
    FileChanged,
    FileId,
    FileSynced,
    FileTouched,
    Name,
    NameAssumedDurable,
    NamesChanged,
    RangeSynced,
)
from fencepost.gate.techniques.power_cut.stops import STOP_OPTIONS, STOPPING_SYSCALLS, ThreadId, stops
from fencepost.storage.files.directory import Entry, snapshot_directory

DESCRIPTOR = re.compile(r"(\d+)<")
"""Matches a file descriptor, which strace prints as ``3</data/queue.db>``."""

BYTES_WRITTEN = re.compile(r"\) += ([1-9]\d*)")
"""Matches the result of a write that wrote at least one byte."""

WRITE_OFFSET = re.compile(r'(?:""(?:\.\.\.)?|\]), \d+, (\d+)')
"""Matches the offset of ``pwrite64`` or ``pwritev``, which follows the data and its length.

It does not match the offset -1, which stands for the current position in the file.
"""

SYNC_FLAG = re.compile("RWF_D?SYNC")
"""Matches the flags with which ``pwritev2`` syncs a single write."""


def record(process: Fork, directory: Path) -> DiskTrace:
    """Record a fork until it sends ``Message.FINISHED`` or exits.

    The fork must start with ``wait_for_strace`` and send ``Message.CALL_RETURNED`` after each call. The first call is
    assumed to set up the storage, and the directories that it creates survive every power loss.
    """
    recorder = _Recorder(directory)
    existing = recorder.existing_files()
    with traced(process, STOPPING_SYSCALLS, *STOP_OPTIONS) as lines:
        recorder.follow(process, lines)
    return DiskTrace(recorder.start_ns, tuple(recorder.events), tuple(recorder.times_ns), existing)


class _Recorder:
    """Turns the stops of a process into events."""

    def __init__(self, directory: Path) -> None:
        status = directory.stat()
        self.start_ns = status.st_mtime_ns
        self.events: list[Event] = []
        self.times_ns: list[int] = []
        self._directory = directory
        self._device = status.st_dev
        self._ids_by_inode = {status.st_ino: ROOT_DIRECTORY}
        self._unused_ids = itertools.count(ROOT_DIRECTORY + 1)
        self._entries: dict[FileId, Entry] = {}
        self._names: dict[Name, FileId | None] = {}
        self._is_setting_up = True

    def existing_files(self) -> tuple[Event, ...]:
        """Return the events that create and sync the present content of the directory. Call this before ``follow``."""
        self._record_directory(syscalls="")
        events = (*self.events, AllSynced()) if self.events else ()
        self.events.clear()
        return events

    def follow(self, process: Fork, lines: Iterable[str]) -> None:
        """Record each stop that strace reports in these lines, until the fork has finished."""
        with contextlib.closing(stops(lines)) as all_stops:  # closing resumes the fork after its last stop
            for syscalls in all_stops:
                self._record_stop(syscalls)
                has_finished = self._record_messages(process)
                self.times_ns += [monotonic_ns()] * (len(self.events) - len(self.times_ns))
                if has_finished:
                    return

    def _record_messages(self, process: Fork) -> bool:
        """Record the calls that have returned, and return whether the fork has finished."""
        # Sending a message is a write, so the fork stops right after it, and the order of events is exact.
        while process.pipe.poll():
            if process.receive() in (Message.FINISHED, None):
                return True
            self._is_setting_up = False
            self.events.append(CallReturned())
        return False

    def _record_stop(self, syscalls: Mapping[ThreadId, str]) -> None:
        """Record the effects of the system calls after which the threads of a process have stopped."""
        self._record_directory(" ".join(syscalls.values()))
        for thread, syscall in syscalls.items():
            self._record_sync(Path(f"/proc/{thread}"), syscall)

    def _record_directory(self, syscalls: str) -> None:
        """Record how the directory differs from the last stop."""
        names: dict[Name, FileId] = {}
        ids_by_path = {"": ROOT_DIRECTORY}
        for path, entry in snapshot_directory(self._directory).items():
            parent, _, basename = path.rpartition("/")
            file = self._record_file(entry, syscalls)
            ids_by_path[path] = file
            names[Name(ids_by_path[parent], basename)] = file
        self._record_names(names)

    def _record_file(self, entry: Entry, syscalls: str = "") -> FileId:
        """Record how a file, directory or symbolic link differs from the last stop, and return its id."""
        file = self._ids_by_inode.setdefault(entry.inode, next(self._unused_ids))
        new = entry._replace(inode=file)
        old = self._entries.get(file)
        self._entries[file] = new
        if old is None or old.mode != new.mode or old.content != new.content:
            self.events.append(FileChanged(new))
        elif old.mtime_ns != new.mtime_ns and "utimensat(" in syscalls:
            is_explicit = "tv_sec" in syscalls  # otherwise the process asked for the current time
            self.events.append(FileTouched(file, new.mtime_ns if is_explicit else None))
        return file

    def _record_names(self, names: Mapping[Name, FileId]) -> None:
        """Record how the names differ from the last stop."""
        updates = {}
        for name in {**self._names, **names}:
            if names.get(name) != self._names.get(name):
                updates[name] = names.get(name)
        if not updates:
            return

        # The kernel may give the inode number of a deleted file to a new file, so forget those numbers.
        deleted = set(self._names.values()) - set(names.values())
        self._ids_by_inode = {inode: file for inode, file in self._ids_by_inode.items() if file not in deleted}
        self._names.update(updates)
        self.events.append(NamesChanged(updates))

        # A storage is set up once, in practice long before any power loss, so treat its directories as durable.
        if self._is_setting_up:
            for name, file in updates.items():
                if file is not None and stat.S_ISDIR(self._entries[file].mode):
                    self.events.append(NameAssumedDurable(name))

    def _record_sync(self, proc: Path, syscall: str) -> None:
        """Record what a system call synced, if anything. ``proc`` is the directory of its thread in /proc."""
        name, _, arguments = syscall.partition("(")
        kind = KIND_OF_SYSCALL.get(name)
        has_failed = " = -1 " in arguments
        if has_failed:
            return
        if name == "io_uring_enter":
            raise Unsupported("the code uses io_uring, as uvloop does, and strace cannot see those writes")
        if name in ("sync", "syncfs"):
            self.events.append(AllSynced())
        elif name == "msync" and "MS_SYNC" in arguments:
            address, length, _ = arguments.split(",", 2)
            self._record_msync(proc, int(address, 16), int(length))
        elif kind is SyscallKind.SYNC:
            self._record_fsync(proc, arguments)
        elif kind is SyscallKind.WRITE:
            self._record_synchronous_write(proc, name, arguments)

    def _record_fsync(self, proc: Path, arguments: str) -> None:
        for descriptor in DESCRIPTOR.findall(arguments):
            file = self._record_open_file(proc / "fd" / descriptor)
            if file is not None:
                self.events.append(FileSynced(file))

    def _record_synchronous_write(self, proc: Path, name: str, arguments: str) -> None:
        """Record that a write with ``O_DSYNC`` or ``O_SYNC`` synced its own bytes, but no others."""
        descriptor = DESCRIPTOR.match(arguments)
        written = BYTES_WRITTEN.search(arguments)
        if descriptor is None or written is None:
            return
        info = _DescriptorInfo.read(proc / "fdinfo" / descriptor[1])
        if not info.flags & os.O_DSYNC and not SYNC_FLAG.search(arguments):  # O_SYNC includes the bit of O_DSYNC
            return
        link = proc / "fd" / descriptor[1]
        file = self._record_open_file(link)
        if file is None:
            return

        length = int(written[1])
        offset = WRITE_OFFSET.search(arguments) if name.startswith("pwrite") else None
        if info.flags & os.O_APPEND or "RWF_APPEND" in arguments:  # Linux then ignores the offset of pwrite
            end = link.stat().st_size
        elif offset is not None:
            end = int(offset[1]) + length
        else:
            end = info.position
        self.events.append(RangeSynced(file, end - length, end))

    def _record_msync(self, proc: Path, address: int, length: int) -> None:
        """Record a sync of each part of a file that has a shared mapping in this range of memory."""
        # A line ends with a path, which may have any byte but a line feed.
        for line in (proc / "maps").read_bytes().removesuffix(b"\n").split(b"\n"):
            mapping = _MemoryMapping.parse(line)
            file = self._ids_by_inode.get(mapping.inode)
            start = max(address, mapping.start)
            end = min(address + length, mapping.end)
            if file is not None and mapping.is_shared and start < end:
                self.events.append(RangeSynced(file, mapping.file_offset_of(start), mapping.file_offset_of(end)))

    def _record_open_file(self, link: Path) -> FileId | None:
        """Record the file behind a link in /proc/PID/fd, and return its id if it is on the recorded disk.

        The file may not be in the recorded directory yet: it can be synced first, and linked or moved there later.
        """
        status = link.stat()
        if status.st_dev != self._device:
            return None
        if stat.S_ISREG(status.st_mode):
            self._record_file(Entry(status.st_mode, link.read_bytes(), status.st_mtime_ns, status.st_ino))
        return self._ids_by_inode.get(status.st_ino)


@dataclass(frozen=True)
class _DescriptorInfo:
    """The state of an open file descriptor; see proc_pid_fdinfo(5)."""

    flags: int
    position: int

    @classmethod
    def read(cls, fdinfo: Path) -> _DescriptorInfo:
        words = fdinfo.read_text().split()
        flags = words[words.index("flags:") + 1]
        position = words[words.index("pos:") + 1]
        return cls(int(flags, 8), int(position))


@dataclass(frozen=True)
class _MemoryMapping:
    """A range of the address space of a process; see proc_pid_maps(5)."""

    start: int
    end: int
    is_shared: bool
    file_offset: int
    inode: int

    @classmethod
    def parse(cls, line: bytes) -> _MemoryMapping:
        addresses, permissions, offset, _device, inode, *_ = line.split()
        start, end = addresses.split(b"-")
        return cls(int(start, 16), int(end, 16), permissions.endswith(b"s"), int(offset, 16), int(inode))

    def file_offset_of(self, address: int) -> int:
        return self.file_offset + address - self.start

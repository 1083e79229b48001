"""The events in the recording of a process: its changes to the disk, its syncs, and the returns of its calls."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple

from fencepost.storage.files.directory import Entry

FileId = int
"""Identifies a file, a directory or a symbolic link. Unlike a name or an inode number, it is never reused."""

ROOT_DIRECTORY: FileId = 1
"""The directory that is being recorded."""


class Name(NamedTuple):
    """An entry of a directory."""

    directory: FileId
    basename: str


NameUpdates = Mapping[Name, FileId | None]
"""The file that each name now refers to, or None if the name has been removed."""


@dataclass(frozen=True)
class FileChanged:
    """A file is new, or has new content or permissions. ``entry.inode`` holds its ``FileId``."""

    entry: Entry


@dataclass(frozen=True)
class NamesChanged:
    """One system call added, replaced or removed these names. They reach the disk together or not at all."""

    updates: NameUpdates


@dataclass(frozen=True)
class FileTouched:
    """The modification time of a file has been set: to ``mtime_ns``, or to the current time if that is None."""

    file: FileId
    mtime_ns: int | None


@dataclass(frozen=True)
class NameAssumedDurable:
    """A name counts as durable although the process has not synced its directory."""

    name: Name


@dataclass(frozen=True)
class FileSynced:
    """The content of a file, or the names in a directory, have been synced, as by ``fsync``."""

    file: FileId


@dataclass(frozen=True)
class RangeSynced:
    """The bytes of a file from ``start`` up to ``end`` have been synced, by ``msync`` or a write with ``O_DSYNC``."""

    file: FileId
    start: int
    end: int


@dataclass(frozen=True)
class AllSynced:
    """The whole file system has been synced, by ``sync`` or ``syncfs``."""


@dataclass(frozen=True)
class CallReturned:
    """A call of the code under test has returned. This does not change the disk."""


Sync = FileSynced | RangeSynced | AllSynced
Event = FileChanged | NamesChanged | FileTouched | NameAssumedDurable | Sync | CallReturned


@dataclass(frozen=True)
class DiskTrace:
    """The events in a directory, in order. They begin at the time ``start_ns``."""

    start_ns: int
    events: tuple[Event, ...]
    times_ns: tuple[int, ...]
    """For each event, when the process stopped after it, on the monotonic clock that traces use."""
    existing: tuple[Event, ...] = ()
    """The events that create what the directory held before, all of which is on the disk."""

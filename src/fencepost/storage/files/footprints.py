"""Says what a file operation touches.

A region has one column for each component of a path. So a region with fewer columns covers a whole tree, and the
renaming of a directory conflicts with everything in it. The column ``part`` separates the name of a file, its content
and its locks.

An open file goes by the paths that it has at the moment, not by its inode, whose number differs between executions and
is reused. That is sound because whatever changes these paths conflicts with all uses of the old and the new ones.
"""

import contextlib
import errno
import os
import stat
from collections.abc import Iterator, Sequence
from enum import StrEnum, auto

from fencepost.base.host.descriptors import DELETED
from fencepost.drivers.files.calls import FileArgument, FileCall, FileVerb
from fencepost.schedules.footprints import OPAQUE, Access, Region, Space

FILE = "file"
END_OF_PATH = ""


class FilePart(StrEnum):
    NAME = auto()
    CONTENT = auto()
    LOCKS = auto()


def anywhere(part: FilePart, *, writes: bool) -> Access:
    """Return the access to this part of all files."""
    return Access(Space.DATA, Region.of(FILE, part=part.value), writes)


def content_of(path: str) -> Region:
    """Return the content of the file with this absolute path, which has no symbolic links."""
    return _access([*_components(path), END_OF_PATH], FilePart.CONTENT, writes=False).region


class FileState:
    """Where the file of an argument is just before an operation."""

    def __init__(self, argument: FileArgument, directories: Sequence[str]) -> None:
        path = argument.path()
        self.is_open = isinstance(argument.file, int)
        self._path = os.path.normpath(path)
        self.exists = self.is_open or os.path.exists(path)
        self._is_nameless = self.is_open and path.endswith(DELETED)
        self._paths = {self._path}
        self._follows_links = False
        if not self.is_open:
            self._resolve_symbolic_links(path)
        self._paths.update(_hard_links(path, directories))

    def lookup(self) -> set[Access]:
        """Return the accesses that find the file, or find that it is missing."""
        if self._follows_links:
            return {anywhere(FilePart.NAME, writes=False)}
        return self.part(FilePart.NAME, writes=False)

    def part(self, part: FilePart, *, writes: bool) -> set[Access]:
        if self._is_nameless:
            return {anywhere(part, writes=writes)}
        return {_access([*_components(path), END_OF_PATH], part, writes=writes) for path in self._paths}

    def listing(self) -> set[Access]:
        """Return the accesses that read the names in this directory."""
        return {_access([*_components(path), None, END_OF_PATH], FilePart.NAME, writes=False) for path in self._paths}

    def change(self) -> set[Access]:
        """Return the accesses that write all parts of the file, or of everything in the directory."""
        if self._is_nameless:
            return {Access(Space.DATA, Region(FILE), writes=True)}
        return {_access(_components(path), None, writes=True) for path in self._paths}

    def creation(self) -> set[Access]:
        """Return the accesses that add the name. Many file systems list names in the order of their creation."""
        return self.change() | {_order(os.path.dirname(path), writes=True) for path in self._paths}

    def order(self) -> set[Access]:
        """Return the accesses that read the order of the names in this directory."""
        return {_order(path, writes=False) for path in self._paths}

    def _resolve_symbolic_links(self, path: str) -> None:
        target = os.path.realpath(path)
        if target != self._path or os.pardir in path.split("/"):
            self._follows_links = True
            parent, name = os.path.split(path)
            self._paths |= {target, os.path.join(os.path.realpath(parent), name)}


def footprint_of_success(call: FileCall, files: Sequence[FileState]) -> set[Access]:
    accesses: set[Access] = set()
    for file in files:
        if not file.is_open:
            accesses |= file.lookup()
        accesses |= _effect(call, file, is_last=file is files[-1])
    return accesses


def footprint_of_failure(call: FileCall, files: Sequence[FileState], error: OSError) -> set[Access]:
    """Return what a call has read to find that it fails. It has changed nothing."""
    accesses: set[Access] = set()
    for file in files:
        if call.verb in (FileVerb.FLOCK, FileVerb.LOCKF):
            accesses |= file.part(FilePart.LOCKS, writes=False)
        else:
            accesses |= file.lookup()
        if error.errno == errno.ENOTEMPTY:
            accesses |= file.listing()
    return accesses


def _effect(call: FileCall, file: FileState, *, is_last: bool) -> set[Access]:  # noqa: C901 - a table
    match call.verb:
        case FileVerb.OPEN:
            return _effect_of_open(call.flags, file)
        case FileVerb.OPEN_UNSEEN:
            return file.change() if file.exists else file.creation()
        case FileVerb.CREATE_DATABASE:
            return {OPAQUE}  # connecting is not a step if the file exists
        case FileVerb.READ | FileVerb.STAT:
            return file.part(FilePart.CONTENT, writes=False)
        case FileVerb.WRITE:
            return file.part(FilePart.CONTENT, writes=True)
        case FileVerb.LIST:
            return file.listing() | file.order()
        case FileVerb.CREATE | FileVerb.RENAME | FileVerb.LINK:
            return file.creation() if is_last else file.change()
        case FileVerb.DELETE | FileVerb.SET_ATTRIBUTES:
            return file.change()
        case FileVerb.FLOCK | FileVerb.LOCKF:
            return file.part(FilePart.LOCKS, writes=True)
        case FileVerb.CLOSE:
            return set()  # the backend knows whether it releases a lock


def _effect_of_open(flags: int, file: FileState) -> set[Access]:
    if not file.exists:
        return file.creation()
    if flags & os.O_TRUNC:
        return file.part(FilePart.CONTENT, writes=True)
    if flags & os.O_APPEND:
        return file.part(FilePart.CONTENT, writes=False)  # the position is the size of the file
    return set()


def _components(path: str) -> list[str]:
    return [name for name in path.split("/") if name]


def _access(components: Sequence[str | None], part: FilePart | None, *, writes: bool) -> Access:
    """None stands for any name, and for all parts."""
    where = {str(depth): name for depth, name in enumerate(components) if name is not None}
    if part is not None:
        where["part"] = part.value
    return Access(Space.DATA, Region.of(FILE, **where), writes)


def _order(directory: str, *, writes: bool) -> Access:
    return Access(Space.ORDER, Region.of(FILE, directory=directory), writes)


def _hard_links(path: str, directories: Sequence[str]) -> Iterator[str]:
    """Yield all names of the file within the directories, if it has more than one."""
    try:
        status = os.stat(path)
    except OSError:
        return
    if status.st_nlink == 1 or stat.S_ISDIR(status.st_mode):
        return
    for directory in directories:
        for parent, _, names in os.walk(directory):
            for name in names:
                with contextlib.suppress(FileNotFoundError):  # a server may keep its own files there
                    if os.path.samestat(status, os.lstat(f"{parent}/{name}")):
                        yield f"{parent}/{name}"

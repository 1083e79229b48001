"""Maps the paths that the application uses to those of its private copy."""

import errno
import os
import posix
import stat
import tempfile
from enum import Enum, auto
from pathlib import Path

from fencepost.base.call_sites import INSTALLED_PACKAGES, STANDARD_LIBRARY
from fencepost.base.host.descriptors import KERNEL_DIRECTORIES, path_of_descriptor
from fencepost.web.replay.files.layers import ROOT, Changes, Originals, status_of

MAX_LINKS = 40  # as in Linux


class PathUse(Enum):
    """What a function does with a path."""

    READ = auto()
    CHANGE = auto()
    CREATE = auto()
    """It may also change what is there."""
    REMOVE = auto()
    """Or move away."""
    REPLACE = auto()


def execution_directory(scratch: str) -> str:
    """Return where replays keep what they write. The examiner removes it before each execution."""
    return f"{scratch}/execution"


def has_changes(scratch: str) -> bool:
    """Return whether the replays of an execution have left more than the empty directories of ``Overlay.begin``."""
    return any(entry.is_file() or any(entry.iterdir()) for entry in Path(execution_directory(scratch)).glob("*"))


class Overlay:
    """The view of the file system that the replays of one checkpoint have.

    A checkpoint creates it once. It is not in force there, only in each replay that calls ``begin``.
    """

    def __init__(self, scratch: str) -> None:
        self.is_active = False
        self._scratch = scratch
        self.originals_directory = f"{scratch}/originals-{posix.urandom(8).hex()}"
        self._originals = Originals(self.originals_directory)
        self._originals.create()
        self._changes = Changes(execution_directory(scratch), self._originals)

    def begin(self) -> None:
        self._changes.create()
        temporary = f"{execution_directory(self._scratch)}/temporary"  # not a copy, so C code can use it, too
        if status_of(temporary) is None:
            posix.mkdir(temporary)
        tempfile.tempdir = os.environ["TMPDIR"] = temporary
        self.is_active = True

    def resolve(self, file: str | int, directory: int | None = None, *, follows: bool = True) -> str | None:
        """Return the absolute path without links. Return None if the file is not copied, such as one of a library.

        A relative path begins at the descriptor ``directory``. ``follows`` applies to a link at the end.
        """
        if isinstance(file, int):
            path = self._path_of(file)
        elif file.startswith(ROOT) or not file:
            path = file
        else:
            path = f"{posix.getcwd() if directory is None else self._path_of(directory)}/{file}"
        if not path.startswith(ROOT) or self._is_exempt(os.path.normpath(path)):
            return None
        return self._without_links(path, follows=follows)

    def locate(self, path: str, use: PathUse) -> str:
        """Return what to pass to the kernel in place of a resolved path."""
        if use is PathUse.READ:
            return self._changes.locate(path)
        if use in (PathUse.CREATE, PathUse.REPLACE):
            self._changes.prepare_creation(path)
        if use in (PathUse.REMOVE, PathUse.REPLACE):
            return self._changes.fetch_tree(path)
        return self._changes.fetch(path)

    def names_in(self, path: str) -> list[str]:
        posix.listdir(self._changes.locate(path))  # for its errors
        return self._changes.names_in(path)

    def has_existed(self, path: str) -> bool:
        """Return whether a path was there at the start of the execution, or a replay has tried to create it."""
        return self._changes.was_created(path) or status_of(self._originals.locate(path)) is not None

    def is_original(self, descriptor: int) -> bool:
        """Return whether a file was opened for reading before any replay of this execution had written it."""
        return path_of_descriptor(descriptor).startswith(self._originals.tree)

    def _path_of(self, descriptor: int) -> str:
        path = path_of_descriptor(descriptor)
        for layer in (self._changes, self._originals):
            if path.startswith(layer.tree):
                return path.removeprefix(layer.tree) or ROOT
        return path

    def _is_exempt(self, path: str) -> bool:
        prefixes = (f"{self._scratch}/", STANDARD_LIBRARY, *KERNEL_DIRECTORIES)
        return f"{path}/".startswith(prefixes) or INSTALLED_PACKAGES in path

    def _without_links(self, path: str, *, follows: bool) -> str | None:
        """Resolve the symbolic links in a path.

        The kernel must not follow a link within a layer, since that would lead to the real files.
        """
        resolved = ROOT
        remaining = _names_of(path)
        links = 0
        while remaining:
            name = remaining.pop(0)
            if name == os.pardir:
                resolved = os.path.dirname(resolved)
                continue
            candidate = os.path.join(resolved, name)
            if self._is_exempt(candidate):
                return None
            located = self._changes.locate(candidate)
            status = status_of(located)
            if status is None or not stat.S_ISLNK(status.st_mode) or not (remaining or follows):
                resolved = candidate
                continue
            links += 1
            if links > MAX_LINKS:
                raise OSError(errno.ELOOP, os.strerror(errno.ELOOP), path)
            target = posix.readlink(located)
            remaining = _names_of(target) + remaining
            if target.startswith(ROOT):
                resolved = ROOT
        return resolved


def _names_of(path: str) -> list[str]:
    return [name for name in path.split("/") if name not in ("", os.curdir)]

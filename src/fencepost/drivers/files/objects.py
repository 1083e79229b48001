"""Replacements for Python's file objects and directory entries, which otherwise call the kernel straight from C."""

import functools
import io
import os
from collections.abc import Callable, Iterable
from typing import Any, Self

from fencepost.drivers.files.calls import FileArgument, FileCall, FileVerb

FileHook = Callable[[FileCall], Any]
"""Executes a call, and returns its result."""


class HookedFile(io.FileIO):
    """An unbuffered file that passes each system call to a hook. Python's buffers call these methods, too."""

    def __init__(self, hook: FileHook, file: Any, mode: str, *, closefd: bool, opener: Any) -> None:
        self._hook = hook
        super().__init__(file, mode, closefd, opener)

    def read(self, size: int | None = -1, /) -> Any:
        return self._call(FileVerb.READ, super().read, size)

    def readall(self) -> Any:
        return self._call(FileVerb.READ, super().readall)

    def readinto(self, buffer: Any, /) -> Any:
        return self._call(FileVerb.READ, super().readinto, buffer)

    def seek(self, offset: int, whence: int = os.SEEK_SET, /) -> Any:
        if whence in (os.SEEK_SET, os.SEEK_CUR):
            return super().seek(offset, whence)
        return self._call(FileVerb.READ, super().seek, offset, whence)

    def write(self, data: Any, /) -> Any:
        return self._call(FileVerb.WRITE, super().write, data)

    def truncate(self, size: int | None = None, /) -> Any:
        return self._call(FileVerb.WRITE, super().truncate, size)

    def close(self) -> None:
        self._call(FileVerb.CLOSE, super().close)

    def _call(self, verb: FileVerb, method: Callable[..., Any], *args: object) -> Any:
        if self.closed:
            return method(*args)
        return self._hook(FileCall(verb, (FileArgument(self.fileno()),), functools.partial(method, *args)))


def buffered_file(raw: io.FileIO, mode: str, buffering: int, **text_options: Any) -> Any:
    """Return what ``open`` makes of an unbuffered file."""
    if buffering == 0:
        return raw
    size = buffering if buffering > 1 else raw._blksize  # type: ignore[attr-defined]  # noqa: SLF001 - as `open` does
    buffer: Any
    if "+" in mode:
        buffer = io.BufferedRandom(raw, size)
    elif "r" in mode:
        buffer = io.BufferedReader(raw, size)
    else:
        buffer = io.BufferedWriter(raw, size)
    if "b" in mode:
        return buffer
    text = io.TextIOWrapper(buffer, line_buffering=buffering == 1, **text_options)
    text.mode = mode  # type: ignore[misc]  # as `open` does
    return text


def flags_of_mode(mode: str) -> int:
    """Return the flags with which ``open`` creates, truncates or appends in this mode."""
    if "w" in mode:
        return os.O_CREAT | os.O_TRUNC
    if "x" in mode:
        return os.O_CREAT | os.O_EXCL
    if "a" in mode:
        return os.O_CREAT | os.O_APPEND
    return 0


class HookedEntry:
    """An ``os.DirEntry`` whose ``stat`` goes through ``os.stat``."""

    def __init__(self, entry: os.DirEntry[Any], directory_descriptor: int | None) -> None:
        self._entry = entry
        self._directory_descriptor = directory_descriptor
        self._results: dict[bool, os.stat_result] = {}

    def __getattr__(self, name: str) -> Any:
        return getattr(self._entry, name)

    def __fspath__(self) -> Any:
        return self._entry.path

    def stat(self, *, follow_symlinks: bool = True) -> os.stat_result:
        follows = follow_symlinks and self._entry.is_symlink()
        if follows not in self._results:
            path = self._entry.path
            self._results[follows] = os.stat(path, dir_fd=self._directory_descriptor, follow_symlinks=follows)
        return self._results[follows]


class CompleteScan:
    """The result of ``os.scandir``, with the directory read at once rather than during the iteration."""

    def __init__(self, entries: Iterable[os.PathLike[Any]]) -> None:
        self._entries = iter(list(entries))

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> os.PathLike[Any]:
        return next(self._entries)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._entries = iter(())

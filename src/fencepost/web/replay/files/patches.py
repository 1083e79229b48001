"""Replaces Python's functions that take a path, so that they work on the overlay. ``pathlib`` and others use these."""

import _io
import contextlib
import fcntl
import functools
import os
import posix
import stat
import sys
import threading
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from types import FunctionType
from typing import Any, NamedTuple

from fencepost.base.heap import patch_all_modules
from fencepost.base.host.descriptors import path_of_descriptor
from fencepost.base.patching.attributes import patch_permanently
from fencepost.base.patching.builtins import like_builtin
from fencepost.drivers.files.calls import LOCK_IS_HELD, lock_file_call
from fencepost.drivers.files.objects import CompleteScan
from fencepost.drivers.files.patch import FILE_PATCH_THREAD, ignoring_files
from fencepost.sandbox.audit import WRITING_FLAGS, open_by_full_path
from fencepost.web.replay.files.overlay import Overlay, PathUse
from fencepost.web.replay.link import ExaminerLink
from fencepost.web.replay.locks import using_file_lock
from fencepost.web.replay.messages import FileFailure, Sleeping

MAX_POLLS = 100
"""How often a replay may sleep right after it has used a file, before it counts as waiting for that file."""

_NOT_EXPLORED = "and races in files are not explored"


class _Parameter(NamedTuple):
    """A parameter of a function in ``os`` that takes a path."""

    use: PathUse
    follows: bool = True
    """Whether the function follows a link at the end of the path, unless it is told not to."""
    name: str = "path"
    position: int = 0
    directory: str = "dir_fd"


_MOVE = (
    _Parameter(PathUse.REMOVE, follows=False, name="src", directory="src_dir_fd"),
    _Parameter(PathUse.REPLACE, follows=False, name="dst", position=1, directory="dst_dir_fd"),
)
_PARAMETERS = {
    **dict.fromkeys(("access", "getxattr", "listxattr", "stat", "statvfs"), (_Parameter(PathUse.READ),)),
    **dict.fromkeys(("lstat", "readlink"), (_Parameter(PathUse.READ, follows=False),)),
    **dict.fromkeys(("chmod", "chown", "removexattr", "setxattr", "truncate", "utime"), (_Parameter(PathUse.CHANGE),)),
    **dict.fromkeys(("remove", "unlink"), (_Parameter(PathUse.CHANGE, follows=False),)),
    **dict.fromkeys(("rename", "replace"), _MOVE),
    "rmdir": (_Parameter(PathUse.REMOVE, follows=False),),
    "mkdir": (_Parameter(PathUse.CREATE, follows=False),),
    "symlink": (_Parameter(PathUse.CREATE, follows=False, name="dst", position=1),),
    "link": (_MOVE[0]._replace(use=PathUse.CHANGE), _MOVE[1]._replace(use=PathUse.CREATE)),
}
_MODULES_THAT_KEEP_FUNCTIONS = ("aiofiles.os", "glob", "tempfile")
"""Modules that refer to functions of ``os`` from closures, classes or default arguments."""


class FilePatches:
    """The patches that lead Python's file functions to the overlay.

    Once created, they stay for this process and its forks. Create them after the sandbox.
    """

    def __init__(self, overlay: Overlay, link: ExaminerLink) -> None:
        self._overlay = overlay
        self._link = link
        self._open_in_place = open_by_full_path  # the name in this module is about to be replaced
        self._lock = threading.RLock()
        self._failures: list[FileFailure] = []
        self._last_path: str | None = None
        self._polls: Counter[str] = Counter()
        replacements = self._replacements()
        patch_all_modules(replacements)
        for name in _MODULES_THAT_KEEP_FUNCTIONS:
            if name in sys.modules:
                _replace_kept_functions(sys.modules[name], replacements)
        # `shutil` and others look a function up in these sets before they use its options.
        for supported in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks, os.supports_effective_ids):
            supported.update({replacements[original] for original in supported if original in replacements})

    def note_sleep(self) -> None:
        """Give up if the application polls for a file. No other replay would get a turn to change it."""
        path = self._last_path
        self._last_path = None
        if path is not None:
            self._polls[path] += 1
            if self._polls[path] > MAX_POLLS:
                self._link.give_up(f"waits for the file {path}, {_NOT_EXPLORED}")

    def failure_behind(self, error: str) -> FileFailure | None:
        """Return the last failed operation on a file that the text of an exception names, if any."""
        return next((failure for failure in reversed(self._failures) if repr(failure.path) in error), None)

    def _replacements(self) -> dict[Any, Any]:
        functions: dict[Any, Callable[..., Any]] = {
            _io.open: self._open_file,
            posix.open: self._open_descriptor,
            posix.listdir: self._list,
            posix.scandir: self._scan,
            fcntl.flock: functools.partial(self._lock_file, "fcntl.flock", fcntl.flock),
            fcntl.lockf: functools.partial(self._lock_file, "fcntl.lockf", fcntl.lockf),
        }
        for name, parameters in _PARAMETERS.items():
            if function := getattr(posix, name, None):
                functions[function] = functools.partial(self._call, function, parameters)
        replacements = {
            original: like_builtin(functools.update_wrapper(functools.partial(function), original))
            for original, function in functions.items()
        }
        replacements[open_by_full_path] = replacements[posix.open]
        return replacements

    @property
    def _applies(self) -> bool:
        return self._overlay.is_active and not FILE_PATCH_THREAD.ignoring

    def _resolve(self, file: Any, directory: int | None = None, *, follows: bool = True) -> str | None:
        if not self._applies or not isinstance(file, str | bytes | int | os.PathLike):
            return None
        with self._lock, ignoring_files():
            path = self._overlay.resolve(
                file if isinstance(file, int) else os.fsdecode(file), directory, follows=follows
            )
        self._last_path = path or self._last_path
        return path

    def _locate(self, path: str, use: PathUse) -> str:
        with self._lock, ignoring_files():
            return self._overlay.locate(path, use)

    @contextlib.contextmanager
    def _naming(self, file: Any, path: str) -> Iterator[None]:
        """Let an error name the file as the application has."""
        try:
            yield
        except OSError as error:
            error.filename = file if isinstance(file, int) else os.fspath(file)
            if isinstance(error.filename, str):
                is_lost = isinstance(error, FileNotFoundError) and not self._overlay.has_existed(path)
                self._failures.append(FileFailure(error.filename, is_lost))
            raise

    def _call(self, function: Any, parameters: tuple[_Parameter, ...], /, *arguments: Any, **options: Any) -> Any:
        positional = list(arguments)
        with contextlib.ExitStack() as stack:
            for parameter in parameters:
                is_positional = parameter.position < len(positional)
                file = positional[parameter.position] if is_positional else options.get(parameter.name)
                if isinstance(file, int):  # it is open already
                    continue
                follows = parameter.follows and options.get("follow_symlinks", True)
                path = self._resolve(file, options.get(parameter.directory), follows=follows)
                if path is None:
                    continue
                if parameter is parameters[0]:
                    stack.enter_context(self._naming(file, path))
                located = self._locate(path, parameter.use)
                options.pop(parameter.directory, None)
                if is_positional:
                    positional[parameter.position] = located
                else:
                    options[parameter.name] = located
            return function(*positional, **options)

    def _open_descriptor(self, path: Any, flags: int, mode: int = 0o777, *, dir_fd: int | None = None) -> int:
        resolved = self._resolve(path, dir_fd, follows=not flags & (os.O_NOFOLLOW | os.O_EXCL))
        if resolved is None:
            return self._open_in_place(path, flags, mode, dir_fd=dir_fd)
        use = PathUse.CHANGE if flags & WRITING_FLAGS else PathUse.READ
        with self._naming(path, resolved):
            return posix.open(self._locate(resolved, PathUse.CREATE if flags & os.O_CREAT else use), flags, mode)

    def _open_file(
        self,
        file: Any,
        mode: str = "r",
        buffering: int = -1,
        encoding: str | None = None,
        errors: str | None = None,
        newline: str | None = None,
        closefd: bool = True,  # noqa: FBT001, FBT002 - as in `open`
        opener: Any = None,
    ) -> Any:
        options = (mode, buffering, encoding, errors, newline, closefd)
        if not self._applies or not isinstance(file, str | bytes | os.PathLike):
            return _io.open(file, *options, opener)
        name = os.fspath(file)
        opener = opener or functools.partial(self._open_descriptor, mode=0o666)
        # The audit event of `open` comes before the opener, and must not name a real file that is not going to be used.
        opened: Any = _io.open(os.devnull, *options, lambda _, flags: opener(name, flags))
        buffer = getattr(opened, "buffer", opened)
        getattr(buffer, "raw", buffer).name = name
        return opened

    def _list(self, path: Any = None) -> list[Any]:
        names = self._names_in(os.curdir if path is None else path)
        return posix.listdir(path) if names is None else names

    def _scan(self, path: Any = None) -> Any:
        directory = os.curdir if path is None else path
        names = self._names_in(directory)
        return posix.scandir(path) if names is None else CompleteScan([_Entry(directory, name) for name in names])

    def _names_in(self, directory: Any) -> list[Any] | None:
        path = self._resolve(directory)
        if path is None:
            return None
        with self._lock, ignoring_files(), self._naming(directory, path):
            names = self._overlay.names_in(path)
        is_bytes = not isinstance(directory, int) and isinstance(os.fspath(directory), bytes)
        return [os.fsencode(name) for name in names] if is_bytes else list(names)

    def _lock_file(self, name: str, function: Callable[..., Any], /, *arguments: Any) -> Any:
        call = lock_file_call(name, function, *arguments)
        if call is None or not self._applies:
            return function(*arguments)
        descriptor = int(call.files[0].file)
        path = self._resolve(descriptor) or path_of_descriptor(descriptor)
        if self._overlay.is_original(descriptor):  # another replay may have another copy of it
            self._link.give_up(f"locks the file {path} without writing it, {_NOT_EXPLORED}")
        operation = name.rpartition(".")[2]
        if call.attempt is None:
            with using_file_lock(self._link, operation, path):
                return call.run()
        while True:  # the holder may be a replay that is paused, so this must not block
            with contextlib.suppress(*LOCK_IS_HELD), using_file_lock(self._link, operation, path):
                return call.attempt()
            self._link.ask(Sleeping())


class _Entry:
    """Stands for ``os.DirEntry``, whose methods would look at the real file."""

    def __init__(self, directory: Any, name: Any) -> None:
        self.name = name
        self.path = name if isinstance(directory, int) else os.path.join(directory, name)
        self._directory = directory if isinstance(directory, int) else None

    def __fspath__(self) -> Any:
        return self.path

    def stat(self, *, follow_symlinks: bool = True) -> os.stat_result:
        return os.stat(self.path, dir_fd=self._directory, follow_symlinks=follow_symlinks)

    def inode(self) -> int:
        return self.stat(follow_symlinks=False).st_ino

    def is_dir(self, *, follow_symlinks: bool = True) -> bool:
        return self._has_type(stat.S_IFDIR, follows=follow_symlinks)

    def is_file(self, *, follow_symlinks: bool = True) -> bool:
        return self._has_type(stat.S_IFREG, follows=follow_symlinks)

    def is_symlink(self) -> bool:
        return self._has_type(stat.S_IFLNK, follows=False)

    def is_junction(self) -> bool:
        return False

    def _has_type(self, file_type: int, *, follows: bool) -> bool:
        try:
            return stat.S_IFMT(self.stat(follow_symlinks=follows).st_mode) == file_type
        except FileNotFoundError:
            return False


def _replace_kept_functions(module: Any, replacements: Mapping[Any, Any]) -> None:
    def replaced(value: Any) -> Any:
        return next((new for old, new in replacements.items() if old is value), value)

    classes = [each for each in vars(module).values() if type(each) is type and each.__module__ == module.__name__]
    for owner in (module, *classes):
        for name, value in list(vars(owner).items()):
            if type(value) is staticmethod and replaced(value.__func__) is not value.__func__:
                patch_permanently(owner, name, replaced(value.__func__))
            elif type(value) is FunctionType:
                value.__defaults__ = value.__defaults__ and tuple(map(replaced, value.__defaults__))
                for cell in value.__closure__ or ():
                    cell.cell_contents = replaced(cell.cell_contents)

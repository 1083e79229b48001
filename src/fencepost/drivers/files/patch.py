"""The monkeypatch that passes each operation on a data file to a hook. ``calls`` defines those operations."""

import contextlib
import fcntl
import functools
import gc
import io
import os
import posix
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from fencepost.base.patching.attributes import patched_everywhere
from fencepost.drivers.files.calls import (
    OS_FILE_FUNCTIONS,
    DataDirectories,
    FileArgument,
    FileCall,
    FileVerb,
    file_arguments,
    lock_file_call,
    os_file_call,
)
from fencepost.drivers.files.events import ENTRY_EVENTS, file_events
from fencepost.drivers.files.objects import (
    CompleteScan,
    FileHook,
    HookedEntry,
    HookedFile,
    buffered_file,
    flags_of_mode,
)

# A reference in a class, a closure or a default argument bypasses the replacements, but not these audit events.
AUDITED_FILE_LOCKS = {"fcntl.flock": FileVerb.FLOCK, "fcntl.lockf": FileVerb.LOCKF}
AUDITED_FILE_CHANGES = ENTRY_EVENTS | file_events(FileVerb.WRITE)


class FilePatchThread(threading.local):
    ignoring = 0  # how many contexts of `ignoring_files` this thread is in
    is_opening = False


FILE_PATCH_THREAD = FilePatchThread()


@contextlib.contextmanager
def ignoring_files() -> Iterator[None]:
    """Keep the file operations of this thread from the hook within the context."""
    FILE_PATCH_THREAD.ignoring += 1
    try:
        yield
    finally:
        FILE_PATCH_THREAD.ignoring -= 1


@contextlib.contextmanager
def intercept_files(hook: FileHook, directories: Iterable[str]) -> Iterator[None]:
    """Let ``hook(call)`` execute each operation on the files in these directories, in any thread.

    Enter the context after the code under test is imported, and before it opens its files. What the hook does to files
    itself is not intercepted. Python cannot remove an audit hook, so do not enter this context in a loop.
    """
    patch = FilePatch(hook, directories)
    sys.addaudithook(patch.on_audit_event)
    with contextlib.ExitStack() as stack:
        replacements = patch.replacements()
        stack.enter_context(patched_everywhere(replacements))
        # `shutil` and others look a function up in these sets before they use its options.
        for supported in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks, os.supports_effective_ids):
            added = {replacement for original, replacement in replacements.items() if original in supported}
            supported.update(added)
            stack.callback(supported.difference_update, added)
        gc.callbacks.append(ignore_files_during_collection)
        stack.callback(gc.callbacks.remove, ignore_files_during_collection)
        patch.is_active = True
        try:
            yield
        finally:
            patch.is_active = False


def ignore_files_during_collection(phase: str, _info: object) -> None:
    """The garbage collector closes forgotten files at moments that no schedule repeats."""
    FILE_PATCH_THREAD.ignoring += 1 if phase == "start" else -1


class FilePatch:
    """The replacements of ``intercept_files``. They and the files that they open keep working after its end."""

    def __init__(self, hook: FileHook, directories: Iterable[str]) -> None:
        self.is_active = False
        self._hook = hook
        self._directories = DataDirectories(directories)
        self._real_open = io.open

    def replacements(self) -> dict[Any, Any]:
        """Return the replacement of each function."""
        functions: dict[Any, Callable[..., Any]] = {io.open: self._open}
        for name in OS_FILE_FUNCTIONS:
            if function := getattr(os, name, None) or getattr(posix, name, None):
                functions[function] = functools.partial(self._call_os, name, function)
        functions[os.scandir] = functools.partial(self._scan, os.scandir)
        locks: dict[str, Callable[..., Any]] = {
            "fcntl.flock": fcntl.flock,
            "fcntl.lockf": fcntl.lockf,
            "fcntl.fcntl": fcntl.fcntl,
            "os.lockf": os.lockf,
        }
        for name, function in locks.items():
            functions[function] = functools.partial(self._lock, name, function)
        # Like a builtin, a static method receives no `self` if it is stored in a class.
        return {
            original: staticmethod(functools.update_wrapper(functools.partial(function), original))
            for original, function in functions.items()
        }

    def on_audit_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        """Report what has bypassed the replacements. The operation itself follows once the hook has returned."""
        if not self.is_active or FILE_PATCH_THREAD.ignoring:
            return
        if event == "mmap.__new__" or (event == "open" and not FILE_PATCH_THREAD.is_opening):
            self._execute(FileCall(FileVerb.OPEN_UNSEEN, file_arguments({"path": arguments[0]}), lambda: None))
        elif event in AUDITED_FILE_LOCKS:
            self._execute(FileCall(AUDITED_FILE_LOCKS[event], (FileArgument(arguments[0]),), lambda: None))
        elif event in AUDITED_FILE_CHANGES:
            call = os_file_call(event.removeprefix("os."), arguments, {}, lambda: None)
            if call is not None:
                self._execute(call)
        elif event == "sqlite3.connect":
            self._report_new_database(os.fsdecode(arguments[0]))

    def _report_new_database(self, name: str) -> None:
        path = name.removeprefix("file:").partition("?")[0] if name.startswith("file:") else name
        with ignoring_files():
            is_new = path not in ("", ":memory:") and "mode=memory" not in name and not os.path.exists(path)
        if is_new:
            self._execute(FileCall(FileVerb.CREATE_DATABASE, file_arguments({"path": path}), lambda: None))

    def _is_intercepted(self, call: FileCall) -> bool:
        if not self.is_active or FILE_PATCH_THREAD.ignoring:
            return False
        with ignoring_files():
            return self._directories.are_used_by(call)

    def _execute(self, call: FileCall) -> Any:
        is_intercepted = self._is_intercepted(call)
        with ignoring_files():
            return self._hook(call) if is_intercepted else call.run()

    def _call_os(self, name: str, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        run = functools.partial(function, *args, **kwargs)
        if FILE_PATCH_THREAD.ignoring:
            return run()
        call = os_file_call(name, args, kwargs, run)
        return run() if call is None else self._execute(call)

    def _lock(self, name: str, function: Callable[..., Any], /, *args: Any) -> Any:
        call = lock_file_call(name, function, *args)
        return function(*args) if call is None else self._execute(call)

    def _scan(self, scandir: Callable[..., Any], /, path: Any = None) -> Any:
        def scan() -> CompleteScan:
            descriptor = path if isinstance(path, int) else None
            with scandir(path) as entries:
                return CompleteScan(HookedEntry(entry, descriptor) for entry in entries)

        call = os_file_call("scandir", (path,), {}, scan)
        return self._execute(call) if call is not None and self._is_intercepted(call) else scandir(path)

    def _open(
        self,
        file: Any,
        mode: str = "r",
        buffering: int = -1,
        encoding: str | None = None,
        errors: str | None = None,
        newline: str | None = None,
        closefd: bool = True,  # noqa: FBT001, FBT002
        opener: Any = None,
    ) -> Any:
        def open_raw() -> HookedFile:
            FILE_PATCH_THREAD.is_opening = True
            try:
                return HookedFile(self._execute, name, mode.replace("t", ""), closefd=closefd, opener=opener)
            finally:
                FILE_PATCH_THREAD.is_opening = False

        name = os.fspath(file) if isinstance(file, os.PathLike) else file
        call = FileCall(FileVerb.OPEN, file_arguments({"path": name}), open_raw, flags_of_mode(mode))
        has_text_options = "t" in mode or (encoding, errors, newline) != (None, None, None)
        is_valid = not has_text_options if "b" in mode else buffering != 0
        if not is_valid or not self._is_intercepted(call):
            return self._real_open(file, mode, buffering, encoding, errors, newline, closefd, opener)

        # A descriptor is open already, and an opener calls `os.open` itself.
        raw = open_raw() if isinstance(file, int) or opener else self._execute(call)
        try:
            return buffered_file(raw, mode, buffering, encoding=encoding, errors=errors, newline=newline)
        except BaseException:
            raw.close()
            raise

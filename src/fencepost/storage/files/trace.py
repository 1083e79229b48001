"""Adds the operations on data files to the trace of the current call."""

import os
from contextlib import AbstractContextManager
from typing import Any

from fencepost.base.patching.builtins import audit_hook
from fencepost.drivers.files.calls import FileVerb
from fencepost.drivers.files.data_files import DATABASE_NAME
from fencepost.drivers.files.events import file_events
from fencepost.findings.traces import FileAction, FileOperation
from fencepost.storage.interception.base import Interceptor
from fencepost.storage.interception.tracing import is_recording, record

DATA = "data"
"""What a report calls the path that ``open`` receives."""

_STEM = DATABASE_NAME.removesuffix("db")
_ACTIONS_BY_VERB = {
    FileVerb.CREATE: FileAction.CREATE,
    FileVerb.DELETE: FileAction.DELETE,
    FileVerb.LINK: FileAction.LINK,
    FileVerb.LIST: FileAction.LIST,
    FileVerb.RENAME: FileAction.RENAME,
    FileVerb.WRITE: FileAction.TRUNCATE,
}
_ACTIONS = {event: action for verb, action in _ACTIONS_BY_VERB.items() for event in file_events(verb)}
_ACTIONS["os.rmdir"] = FileAction.DELETE_DIRECTORY


class FileTraceInterceptor(Interceptor):
    """Records what Python code does to data files. Files that a C library opens itself are not seen."""

    def installed(self) -> AbstractContextManager[None]:
        """Listen to Python's audit events within the context."""
        return audit_hook(_on_audit_event, ["open", *_ACTIONS])


def record_stat(path: object) -> None:
    """Record a call of ``os.stat``, for which Python has no audit event."""
    if is_recording() and (name := _data_file_name(path)):
        record(FileOperation(FileAction.STAT, name))


def _on_audit_event(event: str, arguments: tuple[Any, ...]) -> None:
    if not is_recording():
        return
    name = _data_file_name(arguments[0])
    if event == "open":
        path, _mode, flags = arguments
        # `tempfile` passes its directory to `open`, and a directory is opened in order to sync it.
        if name and not _is_directory(path):
            _record(_action_of_open(flags), name, path)
        return

    action = _ACTIONS[event]
    if action in (FileAction.RENAME, FileAction.LINK):
        if destination := _data_file_name(arguments[1]):
            record(FileOperation(action, name or "another file", destination))
    elif name:
        _record(action, name, arguments[0])


def _record(action: FileAction, name: str, path: Any) -> None:
    if action is FileAction.CREATE and os.access(path, os.F_OK):
        action = FileAction.TRY_CREATE
    record(FileOperation(action, name))


def display_name(relative_path: str) -> str:
    """Return what a report calls a file in the storage directory."""
    return relative_path.replace(DATABASE_NAME, DATA, 1)


def _action_of_open(flags: int) -> FileAction:
    if flags & os.O_EXCL:
        return FileAction.CREATE
    if flags & os.O_TRUNC:
        return FileAction.OVERWRITE
    if flags & os.O_APPEND:
        return FileAction.APPEND
    if flags & (os.O_WRONLY | os.O_RDWR):
        return FileAction.UPDATE
    return FileAction.READ


def _data_file_name(path: object) -> str | None:
    """Name a data file without its scratch directory, which differs in each run. Return None for any other file.

    This avoids ``os.path``: a profiler would count the C functions that it uses as moments of the call.
    """
    if not isinstance(path, str | bytes | os.PathLike):
        return None
    path = os.fspath(path)
    text = path.decode(errors="replace") if isinstance(path, bytes) else str(path)
    before, database_name, rest = text.partition(DATABASE_NAME)
    if database_name:
        return before.rpartition("/")[2] + DATA + rest
    is_in_scratch = not text.startswith(("/", "<")) or _is_in_working_directory(text)
    if not is_in_scratch or text.endswith((".py", ".pyc")) or _is_directory(text):
        return None
    name = text.rpartition("/")[2]
    if name.startswith(_STEM):  # derived with `Path.with_suffix`
        return f"{DATA}.{name.removeprefix(_STEM)}"
    return name or None


def _is_in_working_directory(path: str) -> bool:
    """Return whether a path is in the scratch directory, in which a check runs."""
    try:
        return path.startswith(os.getcwd())
    except OSError:  # the code under test has deleted its working directory
        return False


def _is_directory(path: Any) -> bool:
    path = os.fspath(path)
    return os.access(path + (b"/" if isinstance(path, bytes) else "/"), os.F_OK)

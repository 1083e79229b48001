"""Discards the logs that the code would write outside of the run, so that logging needs no exception.

The name of a file is only a guess that it is a log. So if the code reads such a file again, it is refused after all.
"""

import contextlib
import io
import os
import re
from collections.abc import Iterator
from functools import partial
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.base.patching.builtins import audit_hook
from fencepost.base.patching.imports import when_imported
from fencepost.sandbox.audit import Sandbox, real_path
from fencepost.sandbox.diversion import Function, divert, divertible

_LOG_FILE = re.compile(r"\.log$|/logs?/[^/]+$")
_LOG_DIRECTORY = re.compile(r"(^|/)logs?/?$")


def is_log(path: str) -> bool:
    """Return whether this looks like a log or its directory: ``app.log``, ``logs/errors.txt`` or ``logs``."""
    return bool(_LOG_FILE.search(f"/{path}") or _LOG_DIRECTORY.search(path))


@contextlib.contextmanager
def discarding_logs(sandbox: Sandbox) -> Iterator[None]:
    """Enter this before ``sandbox.watching``, so that its hook comes first."""
    discarded: set[str] = set()

    def on_event(event: str, arguments: tuple[Any, ...]) -> None:
        if not sandbox.applies() or isinstance(arguments[0], int) or not is_log(name := os.fsdecode(arguments[0])):
            return
        path = real_path(name)
        if sandbox.may_change(path):
            return
        if event == "os.mkdir":
            divert("mkdir", _do_nothing)
        elif arguments[2] & os.O_ACCMODE == os.O_WRONLY:
            discarded.add(path)
            divert("open", _open_nothing)
        elif path in discarded:
            sandbox.check_file(path, "keeps data in")

    with (
        divertible(io.open, os.mkdir),
        audit_hook(on_event, ["open", "os.mkdir"]),
        when_imported("logging", partial(_silencing_handlers, sandbox)),
    ):
        yield


@contextlib.contextmanager
def _silencing_handlers(sandbox: Sandbox, logging: Any) -> Iterator[None]:
    """Point the handlers of real files at the null device. A test's process has some already, and needs them again."""
    open_file = logging.FileHandler._open  # noqa: SLF001 - all handlers for files use it
    silenced: dict[Any, tuple[str, Any]] = {}

    def silence(handler: Any) -> None:
        path = real_path(handler.baseFilename)
        if not sandbox.may_change(sandbox.permit.original_of(path)):  # a log in the run's home is of no use, either
            silenced[handler] = handler.baseFilename, getattr(handler, "stream", None)
            handler.baseFilename = os.devnull  # a rotating handler leaves a device alone
            handler.stream = None  # it opens the file again when it needs to

    def open_or_discard(handler: Any) -> Any:
        if sandbox.applies():
            silence(handler)
        return open_file(handler)

    for reference in list(logging._handlerList):  # noqa: SLF001 - there is no public list of all handlers
        if isinstance(handler := reference(), logging.FileHandler):
            with handler.lock:
                silence(handler)
    try:
        with patched(logging.FileHandler, "_open", open_or_discard):
            yield
    finally:
        for handler, (name, stream) in silenced.items():
            with handler.lock:
                if handler.stream:
                    handler.stream.close()
                handler.baseFilename, handler.stream = name, stream


def _open_nothing(open_file: Function, *arguments: Any, **options: Any) -> Any:
    options.pop("file", None)
    return open_file(os.devnull, *arguments[1:], **options)


def _do_nothing(*_: object, **__: object) -> None:
    pass

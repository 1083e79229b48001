"""Runs a function in a fork of this process, which can be killed at any moment."""

import contextlib
import os
import tempfile
import traceback
from collections.abc import Callable
from multiprocessing import Pipe
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any, NoReturn, Self

import psutil

from fencepost.base.host.processes import is_live_child
from fencepost.gate.engine.pickling import Unpicklable, pickled_copy

TEMPORARY_DIRECTORY = "tmp"
"""The name of the directory, within the scratch directory of a check, that ``tempfile`` uses."""
STDOUT = 1
STDERR = 2


class Fork:
    """A child process that runs ``function(pipe)``. As a context manager, it kills the child at the end.

    Close all handles before forking, unless sharing them is the point: SQLite's locks do not survive a fork.
    ``on_kill`` is called once the child is gone.
    """

    def __init__(self, function: Callable[[Connection], object], on_kill: Callable[[], object] | None = None) -> None:
        self.pipe, child_pipe = Pipe()
        self.has_exited = False  # as far as ``receive`` has noticed
        self._on_kill = on_kill
        self.pid = os.fork()
        if self.pid == 0:
            self._run_child(function, child_pipe)
        child_pipe.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def _run_child(self, function: Callable[[Connection], object], pipe: Connection) -> NoReturn:
        try:
            self.pipe.close()
            function(pipe)
        except Exception as error:  # noqa: BLE001 - ``receive`` raises it in the parent
            pipe.send(_picklable(error))
        finally:
            os._exit(0)  # the child must not run the parent's ``finally`` blocks and exit handlers

    def receive(self) -> Any:
        """Return the child's next message, or None if it has exited. Raise the exception that ended it, if one did."""
        try:
            message = self.pipe.recv()
        except EOFError, ConnectionResetError:
            self.has_exited = True
            return None
        if isinstance(message, Exception):
            raise message
        return message

    def is_running(self) -> bool:
        """Return whether the child is alive, without reaping it. Only its parent can ask."""
        return is_live_child(self.pid)

    def kill(self) -> None:
        """Send SIGKILL, and wait until the child is gone and its locks are released."""
        # A child that has been reaped must not be signalled: another process may have its pid by now.
        with contextlib.suppress(ChildProcessError, psutil.NoSuchProcess):
            if not self.pipe.closed and os.waitpid(self.pid, os.WNOHANG) == (0, 0):
                psutil.Process(self.pid).kill()
                os.waitpid(self.pid, 0)
        if self._on_kill:
            self._on_kill()
        self.pipe.close()


def _picklable(error: Exception) -> Exception:
    """Return a copy of the error that can be sent, with the traceback as a note.

    If sending failed, the parent would see an exit, and blame it on the code under test.
    """
    formatted = "".join(traceback.format_exception(error))
    try:
        error = pickled_copy(error)
    except Unpicklable:
        error = RuntimeError(f"{type(error).__name__}: {error}")
    error.add_note(f"In the forked process:\n{formatted}")
    return error


def confine_to(directory: Path) -> None:
    """Make this process put its relative and temporary files into the directory, and discard its output."""
    os.chdir(directory)
    os.mkdir(TEMPORARY_DIRECTORY)
    tempfile.tempdir = os.path.abspath(TEMPORARY_DIRECTORY)
    os.environ["TMPDIR"] = tempfile.tempdir  # for subprocesses, and for libraries in C
    for descriptor in (STDOUT, STDERR):
        os.dup2(os.open(os.devnull, os.O_WRONLY), descriptor)

"""A process under test: a copy of this one that makes calls on handles of its own, and can be killed at any moment.

It is never copied while a handle is open here: SQLite's locks and journals do not survive that.
"""

import contextlib
import os
import pickle
import tempfile
import traceback
from collections.abc import Callable, Mapping
from multiprocessing import Pipe
from multiprocessing.connection import Connection
from typing import Any

import psutil

from fencepost.engine.stopwatch import clear
from fencepost.model.base import INDETERMINATE, Ticket


class Process(contextlib.AbstractContextManager["Process"]):
    """Runs ``work(pipe)`` in the copy; ``pipe`` is the other end of it, here. As a context, it is killed at the end."""

    def __init__(self, work: Callable[[Connection], object]) -> None:
        self.pipe, theirs = Pipe()
        self.pid, self.has_ended = os.fork(), False
        if self.pid == 0:
            try:
                self.pipe.close()
                work(theirs)
            except Exception as error:  # noqa: BLE001 - whatever it is, ``hear`` raises it
                theirs.send(_sendable(error))
            finally:
                os._exit(0)
        theirs.close()

    def __exit__(self, *_: object) -> None:
        self.kill()

    def hear(self) -> Any:
        """What it sends next; None once it has ended. An error that ended it is raised here."""
        try:
            said = self.pipe.recv()
        except (EOFError, ConnectionResetError):
            self.has_ended = True
            return None
        if isinstance(said, Exception):
            raise said
        return said

    def reply(self, tickets: dict[Ticket, object]) -> object:
        """What it tells by ``send``, whose tickets are added to these; INDETERMINATE if it has ended in its call."""
        reply, new = self.hear() or (INDETERMINATE, {})
        tickets |= new
        return reply

    def is_running(self) -> bool:
        """Only the process that has started it can ask this."""
        try:
            return os.waitid(os.P_PID, self.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None
        except ChildProcessError:
            return False

    def kill(self) -> None:
        """SIGKILL, and wait until it is gone: then its locks are too."""
        with contextlib.suppress(ChildProcessError, psutil.NoSuchProcess):  # gone: another one may have its number
            if not self.pipe.closed and not os.waitpid(self.pid, os.WNOHANG)[0]:
                psutil.Process(self.pid).kill()
                os.waitpid(self.pid, 0)
        clear()  # its call has not returned, but nobody waits for it
        self.pipe.close()


def _sendable(error: Exception) -> Exception:
    """The error with its traceback, which pickling drops. One that could not be sent would look like a killed call."""
    text = "".join(traceback.format_exception(error))
    try:
        error = pickle.loads(pickle.dumps(error))  # noqa: S301 - our own
    except Exception:  # noqa: BLE001 - objects may raise anything here
        error = RuntimeError(f"{type(error).__name__}: {error}")
    error.add_note(f"In the forked process:\n{text}")
    return error


def move_into(folder: os.PathLike[str]) -> None:
    """In the process: whatever files it leaves go with this folder, and nobody sees what it prints."""
    os.chdir(folder)
    tempfile.tempdir = os.environ["TMPDIR"] = os.path.abspath("tmp")
    os.mkdir("tmp")
    for output in (1, 2):
        os.dup2(os.open(os.devnull, os.O_WRONLY), output)


def send(pipe: Connection, reply: object, tickets: Mapping[Ticket, object]) -> bool:
    """In the process: tell the reply of a call. False if what it handed out cannot leave the process."""
    try:
        pickle.loads(sent := pickle.dumps((reply, tickets)))  # noqa: S301 - our own
    except Exception:  # noqa: BLE001 - objects may raise anything here
        return False
    pipe.send_bytes(sent)
    return True

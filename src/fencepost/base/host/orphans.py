"""Keeps a process from outliving the one that has started it, even if that gets SIGKILL.

Linux does this on request; see prctl(2). On macOS, another thread or process has to notice.
"""

import _thread
import contextlib
import ctypes
import functools
import os
import secrets
import select
import signal
import subprocess
from collections.abc import Callable, Collection

import psutil

from fencepost.base.host.process_trees import is_alive, signal_process_tree
from fencepost.base.host.system import IS_LINUX

_PR_SET_PDEATHSIG = 1
_PR_SET_CHILD_SUBREAPER = 36
_PARENT_POLL_S = 0.2

_FAMILY_VARIABLE = "FENCEPOST_FAMILY"


# A process of ours


def end_with_parent(signal_number: signal.Signals) -> None:
    """Have this process signaled when its parent ends; on Linux, already when the thread that has started it does."""
    if IS_LINUX:
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal_number)
    else:  # unlike ``threading``, this is not intercepted, and is not listed among the threads of the code under test
        _thread.start_new_thread(_watch_parent, (os.getppid(), signal_number))


def _watch_parent(parent: int, signal_number: signal.Signals) -> None:
    while os.getppid() == parent:
        select.select([], [], [], _PARENT_POLL_S)  # ``time.sleep`` may be patched
    os.kill(os.getpid(), signal_number)


# Another program


class Leash:
    """Sends a signal to one child process when this process ends; on Linux, when the calling thread does.

    Pass ``in_child`` to ``Popen`` as ``preexec_fn``, and then call ``attach``. Call ``release`` at the end.
    """

    def __init__(self, signal_number: signal.Signals) -> None:
        self._signal_number = signal_number
        self._watchdog: subprocess.Popen[bytes] | None = None
        self.in_child: Callable[[], object] | None = None
        if IS_LINUX:  # in the child, looking up the function might wait for a lock that another thread held
            self.in_child = functools.partial(ctypes.CDLL(None).prctl, _PR_SET_PDEATHSIG, signal_number)

    def attach(self, pid: int) -> list[int]:
        """Return the child processes that this has started: on macOS, a shell that waits for the end of a pipe."""
        if IS_LINUX:
            return []
        self._watchdog = subprocess.Popen(  # noqa: S603 - our own command
            ["/bin/sh", "-c", f"read line; kill -s {self._signal_number.name.removeprefix('SIG')} {pid}"],
            bufsize=0,
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,  # a signal to our process group must not end it
        )
        os.register_at_fork(after_in_child=self._close_pipe)
        return [self._watchdog.pid]

    def release(self) -> None:
        """Send no signal from now on. Once the child is reaped, another process may get its pid."""
        if self._watchdog is not None:
            self._watchdog.kill()
            self._watchdog.wait()
            self._close_pipe()

    def _close_pipe(self) -> None:
        if self._watchdog is not None and self._watchdog.stdin is not None:
            self._watchdog.stdin.close()


# Whatever the code under test starts


def family_environment() -> dict[str, str]:
    """Return the variables with which to start a process that uses a ``Reaper``."""
    return {} if IS_LINUX else {_FAMILY_VARIABLE: secrets.token_hex()}


class Reaper:
    """Kills the processes that the descendants of this one leave behind. Create it before there are any.

    On Linux, this process adopts them. On macOS, they are recognized by a variable that they have inherited.
    """

    def __init__(self) -> None:
        self._family = os.environ.get(_FAMILY_VARIABLE)
        self._strangers: set[int] = set()
        if IS_LINUX:
            ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1)  # any nonzero value turns the option on
        else:
            self._strangers.update(psutil.pids())

    def kill_all(self, *, except_children: Collection[int]) -> None:
        """Kill the orphans, and the children of this process."""
        while strays := self._find_strays():  # an orphan may fork meanwhile, so search again each time
            for stray in strays:
                signal_process_tree(signal.SIGKILL, stray, [stray])
        with contextlib.suppress(ChildProcessError):
            os.waitpid(-1, os.WNOHANG)  # raises if there is no child at all, which saves the slow search of psutil
            while children := [child for child in psutil.Process().children() if child.pid not in except_children]:
                signal_process_tree(signal.SIGKILL, children[0], children)
                os.waitpid(children[0].pid, 0)

    def _find_strays(self) -> list[psutil.Process]:
        """Return the members of the family that are no longer below this process."""
        if IS_LINUX or self._family is None:
            return []
        pids = set(psutil.pids())
        self._strangers &= pids
        strays = []
        for pid in pids - self._strangers:
            with contextlib.suppress(psutil.Error, OSError):  # it has exited, or belongs to another user
                process = psutil.Process(pid)
                if process.environ().get(_FAMILY_VARIABLE) != self._family:
                    self._strangers.add(pid)
                elif is_alive(process) and os.getpid() not in [parent.pid for parent in process.parents()]:
                    strays.append(process)
        return strays

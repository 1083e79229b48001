"""A checkpoint is a fork of the test process, made just before the application serves a request.

It keeps everything that lives in that process: the unread request, mocks, overridden settings, a frozen clock. So
nothing has to be serialized, and no test has to run twice.
"""

import contextlib
import gc
import os
import signal
import time
import warnings
from posix import _exit, fork, kill, setsid, waitpid  # tests may replace those of `os`

from fencepost.web.channel import Channel
from fencepost.web.frameworks.base import Request
from fencepost.web.records import NotExamined
from fencepost.web.replay.descriptors import detach_descriptors
from fencepost.web.replay.server import ForkServer

NICENESS = 5
"""The tests go first, since some of them measure time."""


class Checkpoint:
    """The test process's side of a checkpoint. Call ``close`` in any case."""

    def __init__(self, request: Request) -> None:
        self._channel, theirs = Channel.pair()
        with contextlib.closing(theirs):
            try:
                with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # about other threads
                    self._pid = fork()
            except OSError:
                self._channel.close()
                raise
            if self._pid == 0:
                try:
                    _wait_for_examiner(request, theirs)
                finally:
                    _exit(0)  # never return into the test, and run no finalizer

    def wait_until_detached(self) -> None:
        """Return once the fork holds no lock and no connection of the test any more."""
        try:
            self._channel.receive()
        except EOFError:
            raise NotExamined("cannot be forked: the new process has exited") from None

    def release(self) -> Channel:
        """Let the checkpoint outlive the test process. It ends when all copies of the returned channel are closed."""
        self._channel.send(None)
        self._reap()
        return self._channel

    def close(self) -> None:
        self._channel.close()
        if self._pid:
            with contextlib.suppress(ProcessLookupError):
                kill(self._pid, signal.SIGKILL)
            self._reap()

    def _reap(self) -> None:
        with contextlib.suppress(ChildProcessError):  # the test may ignore SIGCHLD
            waitpid(self._pid, 0)
        self._pid = 0


def _wait_for_examiner(request: Request, channel: Channel) -> None:
    gc.disable()  # a collection would copy every page, and might close a connection of the test
    setsid()
    request_time = time.time()
    detach_descriptors(keep={channel.fileno()})
    channel.ask(None)
    if fork() != 0:  # so that the test process has no child to wait for
        return
    try:
        os.nice(NICENESS)
        ForkServer(request, request_time, channel).serve()
    finally:
        os.killpg(0, signal.SIGKILL)  # including any replay that hangs

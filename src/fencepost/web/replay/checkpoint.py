"""A checkpoint is a fork of the test process, made just before the application serves a request.

It keeps everything that lives in that process: the unread request, mocks, overridden settings, a frozen clock. So
nothing has to be serialized, and no test has to run twice.
"""

import contextlib
import gc
import signal
import warnings
from collections.abc import Mapping
from posix import _exit, fork, getpgrp, kill, nice, setsid, waitpid  # tests may replace those of `os`
from time import time  # a mock of `time.time` may return anything

from fencepost.web.channel import Channel
from fencepost.web.frameworks.base import IncomingRequest
from fencepost.web.obstacles import Aborted
from fencepost.web.replay.descriptors import detach_descriptors, file_positions
from fencepost.web.replay.limits import limit_resources, tether
from fencepost.web.replay.server import ForkServer

NICENESS = 5
"""The tests go first, since some of them measure time."""
DETACH_TIMEOUT_S = 10.0
"""A fork hangs if a handler of ``os.register_at_fork`` needs a lock that another thread has held."""

_INTERRUPTS = (signal.SIGINT, signal.SIGTERM, signal.SIGALRM)


class Checkpoint:
    """The test process's side of a checkpoint. Call ``close`` in any case.

    Once it is detached, ``channel`` can be passed to an examiner. It then ends when all copies of that are closed.
    """

    def __init__(self, request: IncomingRequest) -> None:
        self._pid = 0
        positions = file_positions()
        self.channel, theirs = Channel.pair()
        # An exception from a signal handler would let the fork return into the test.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, _INTERRUPTS)
        try:
            self._pid = _fork_quietly()
            if self._pid == 0:
                try:
                    _wait_for_examiner(request, theirs, positions)
                finally:
                    _exit(0)  # run no finalizer
        except OSError:
            self.channel.close()
            raise
        finally:
            theirs.close()
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def wait_until_detached(self) -> None:
        """Return once the checkpoint holds no lock and no connection of the test, and is no longer its child."""
        try:
            self.channel.send(None)
            if not self.channel.is_ready(DETACH_TIMEOUT_S):
                raise Aborted("cannot be replayed: the fork of its test hangs, perhaps on a lock of another thread")
            self.channel.receive()
        except (EOFError, OSError):
            raise Aborted("cannot be replayed: the fork of its test has exited") from None
        self._reap()

    def close(self) -> None:
        self.channel.close()
        if self._pid:
            for target in (self._pid, -self._pid):  # the group may not exist yet, and the process no longer
                with contextlib.suppress(ProcessLookupError, PermissionError):  # the latter for zombies on macOS
                    kill(target, signal.SIGKILL)
            self._reap()

    def _reap(self) -> None:
        with contextlib.suppress(ChildProcessError):  # the test may ignore SIGCHLD
            waitpid(self._pid, 0)
        self._pid = 0


def _fork_quietly() -> int:
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # about other threads
        return fork()


def _wait_for_examiner(request: IncomingRequest, channel: Channel, positions: Mapping[int, int]) -> None:
    gc.disable()  # a collection would copy every page, and might close a connection of the test
    setsid()
    request_time = time()
    inherited = detach_descriptors({channel.fileno()}, positions)
    channel.receive()
    if _fork_quietly() != 0:  # a test that waits for all of its children must not wait for this one
        return
    channel.send(None)
    _, (lifeline,) = channel.receive_with_attachments()
    tether(lifeline, -getpgrp())
    nice(NICENESS)
    limit_resources()
    signal.pthread_sigmask(signal.SIG_UNBLOCK, _INTERRUPTS)
    ForkServer(request, request_time, channel, inherited).serve()

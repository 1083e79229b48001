"""A checkpoint is a fork of the test process, made just before the application serves a request.

It keeps everything that lives in that process: the unread request, mocks, overridden settings, a frozen clock. So
nothing has to be serialized, and no test has to run twice.
"""

import contextlib
import gc
import signal
import warnings
from collections.abc import Mapping
from posix import _exit, fork, getpgrp, kill, nice, setpgid, setsid, waitpid  # tests may replace those of `os`
from time import localtime, time  # a mock of `time.time` may return anything

from fencepost.sandbox.descriptors import detach_descriptors, file_positions
from fencepost.web.data.channel import Channel
from fencepost.web.data.obstacles import Aborted
from fencepost.web.data.recordings import Clock
from fencepost.web.data.units import Unit
from fencepost.web.replay.invariants import Invariants
from fencepost.web.replay.limits import NICENESS, limit_resources, tether
from fencepost.web.replay.server import ForkServer
from fencepost.web.replay.threads.lost import LostThreads

DETACH_TIMEOUT_S = 10.0
"""How long the test waits for a new checkpoint.

A fork hangs if a handler of ``os.register_at_fork`` needs a lock that another thread has held.
"""

_INTERRUPTS = (signal.SIGINT, signal.SIGTERM, signal.SIGALRM)


class Checkpoint:
    """The test process's side of a checkpoint. Call ``close`` in any case.

    Once it is detached, it can ``branch`` any number of times. The checkpoint itself stays as the test has left it.
    """

    def __init__(self, request: Unit, invariants: Invariants) -> None:
        self.clock = Clock()
        """The time of the test, once the fork is detached. Reading a frozen clock in the test may advance it."""
        self._pid = 0
        positions = file_positions()
        threads = LostThreads()
        threads.note_running()
        self._channel, theirs = Channel.pair()
        # An exception from a signal handler would let the fork return into the test.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, _INTERRUPTS)
        try:
            self._pid = fork_quietly()
            if self._pid == 0:
                try:
                    _be_checkpoint(request, invariants, theirs, positions, threads)
                finally:
                    _exit(0)  # run no finalizer
        except OSError:
            self._channel.close()
            raise
        finally:
            theirs.close()
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        self.session = self._pid
        """The session to which the checkpoint, its branches and their replays belong."""

    def wait_until_detached(self) -> None:
        """Return once the checkpoint holds no lock and no connection of the test, and is no longer its child."""
        if not self._pid:
            return
        try:
            self._channel.send(None)
            if not self._channel.is_ready(DETACH_TIMEOUT_S):
                raise Aborted("cannot be replayed: the fork of its test hangs, perhaps on a lock of another thread")
            self.clock = self._channel.receive()
        except EOFError, OSError:
            raise Aborted("cannot be replayed: the fork of its test has exited") from None
        self._reap()

    def branch(self) -> Channel:
        """Return a channel to a new fork, for one job. The fork ends when all copies of that channel are closed."""
        return branch_of(self._channel)

    @property
    def channel(self) -> Channel:
        """The channel, for another process to call ``branch_of``. This one must not ``branch`` from then on."""
        return self._channel

    def close(self) -> None:
        self._channel.close()
        if self._pid:
            for target in (self._pid, -self._pid):  # the group may not exist yet, and the process no longer
                with contextlib.suppress(ProcessLookupError, PermissionError):  # the latter for zombies on macOS
                    kill(target, signal.SIGKILL)
            self._reap()

    def _reap(self) -> None:
        with contextlib.suppress(ChildProcessError):  # the test may ignore SIGCHLD
            waitpid(self._pid, 0)
        self._pid = 0


def branch_of(checkpoint: Channel) -> Channel:
    ours, theirs = Channel.pair()
    with contextlib.closing(theirs), contextlib.suppress(OSError):  # the examiner finds out that it has died
        checkpoint.send(None, [theirs])
    return ours


def keep_branching(branch: Channel) -> None:
    """Make a checkpoint of a branch that has not been used yet, so that ``branch_of`` can be called for it."""
    with contextlib.suppress(OSError):  # the examiner finds out that it has died
        branch.send(None)


def fork_quietly() -> int:
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):  # about other threads
        return fork()


def _be_checkpoint(
    request: Unit, invariants: Invariants, channel: Channel, positions: Mapping[int, int], threads: LostThreads
) -> None:
    gc.disable()  # a collection would copy every page, and might close a connection of the test
    setsid()
    request_time = time()
    inherited = detach_descriptors({channel.fileno()}, positions)
    channel.receive()
    if fork_quietly() != 0:  # a test that waits for all of its children must not wait for this one
        return
    channel.send(Clock(request_time, localtime(request_time).tm_gmtoff or 0))
    limit_resources()
    lifelines: list[Channel] = []
    while not lifelines:  # `keep_branching` sends none
        channel = _branch(channel)
        _, lifelines = channel.receive_with_attachments()
    tether(lifelines[0], -getpgrp())
    nice(NICENESS)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, _INTERRUPTS)
    ForkServer(request, request_time, channel, inherited, invariants).serve(threads)


def _branch(channel: Channel) -> Channel:
    """Fork for each channel that arrives, and return it in that fork. Raise ``EOFError`` when no more will come."""
    while True:
        _, (attached,) = channel.receive_with_attachments()
        if fork_quietly() == 0:
            channel.close()
            setpgid(0, 0)
            return attached
        attached.close()

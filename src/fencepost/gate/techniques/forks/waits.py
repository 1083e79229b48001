"""Lets a parent and its fork wait for each other's locks, and tells such a wait from a deadlock."""

import mmap
import os
import select
import struct
import threading
from collections.abc import Callable
from multiprocessing.connection import Connection
from time import monotonic_ns
from typing import Self

from fencepost.gate.building_blocks.forked_calls import receive_operation
from fencepost.gate.engine.fork import Fork
from fencepost.gate.engine.session import Session
from fencepost.gate.engine.stopwatch import Stopwatch
from fencepost.model.base import Call
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.schedules.sleeping import all_asleep, is_deadlocked, lock_sleep
from fencepost.storage.files.locks import awaits_inherited_flock
from fencepost.storage.interception.failpoints import on_blocked

POLL_S = 0.001
# Neither of these includes the time in which a process waits for a CPU.
UNSEEN_WAIT_S = 1  # after this time, a process is taken to wait for the other one in a way that Fencepost cannot see
HANG_AFTER_S = 5  # counted from the end of the parent's call

# The items of the memory that both processes share. Each has only one writer.
_ITEMS = _PARENT_WAITS, _PARENT_IS_DONE, _CHILD_WAITS, _CHILD_IS_DONE = range(4)


class Child:
    """A fork that runs ``function(child, pipe)`` during a call that this thread makes. It is killed at the end.

    A process that is about to sleep, or to send a blocking command, lets the other one run until that waits as well or
    is done. So a wait for the other's lock never uses up its attempts or its timeout just because the other is slow.
    The first ``free_waits`` waits of the child are exempt.
    """

    def __init__(
        self, session: Session, function: Callable[[Child, Connection], object], *, free_waits: int = 0
    ) -> None:
        self.fork: Fork | None = None
        self.forked_ns = 0
        self._session = session
        self._function = function
        self._free_waits = free_waits
        self._forking_thread: threading.Thread | None = None
        self._parent = (os.getpid(), threading.get_native_id())
        self._shared = memoryview(mmap.mmap(-1, len(_ITEMS) * struct.calcsize("Q"))).cast("Q")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if self.fork:
            self.fork.kill()

    @property
    def is_done(self) -> bool:
        """Whether the child has called ``note_done``."""
        return bool(self._shared[_CHILD_IS_DONE])

    # In the parent

    def start(self) -> None:
        """Fork from the calling thread."""
        self.forked_ns = monotonic_ns()
        self.fork = Fork(self._run)

    def start_from_another_thread(self) -> None:
        """Fork from a second thread, and pause until the child is done or waits. Call ``await_start`` later.

        A handler of ``os.register_at_fork`` may delay the fork until the parent's call has released a lock.
        """
        thread = self._forking_thread = threading.Thread(target=self.start)
        thread.start()
        _wait_until(lambda: not thread.is_alive() or lock_sleep(os.getpid(), thread.native_id or 0) is not None)
        self.let_run()

    def await_start(self) -> None:
        """Wait for a fork that was delayed."""
        if self._forking_thread:
            with self._session.activity.running("os.fork()"):
                self._forking_thread.join()

    def let_run(self) -> None:
        """Pause until the child is done, or waits for something."""
        if fork := self.fork:
            _wait_until(lambda: self._child_has_stopped(fork, waits=self._shared[_PARENT_WAITS] + 1))

    def parent_waits(self) -> None:
        """Note that the parent's call is about to wait, and pause until the child has waited as often."""
        if fork := self.fork:
            self._shared[_PARENT_WAITS] += 1
            _wait_until(lambda: self._child_has_stopped(fork, waits=self._shared[_PARENT_WAITS]))

    def hangs(self) -> bool:
        """Note that the parent's call is over. Return False once the child has sent a message or has exited."""
        self._shared[_PARENT_IS_DONE] = True
        fork = self.fork
        if fork is None:
            return False
        _wait_until(lambda: fork.pipe.poll() or is_deadlocked(fork.pid), HANG_AFTER_S)
        return not fork.pipe.poll()

    def receive_operation(self, call: Call, client: int = 0) -> Operation:
        """Return the child's operation, now that the parent's call is over. It has no result if it hangs or exits."""
        if self.fork is None or self.hangs():
            return Operation(call, INDETERMINATE, client)
        return receive_operation(self._session, self.fork, call, client)

    def _child_has_stopped(self, fork: Fork, *, waits: int) -> bool:
        if self.is_done or self._shared[_CHILD_WAITS] >= waits or not fork.is_running():
            return True
        return lock_sleep(fork.pid, fork.pid) is not None and all_asleep(fork.pid)

    # In the child

    def note_done(self) -> None:
        """Let the parent continue, because the child holds no lock from now on."""
        self._shared[_CHILD_IS_DONE] = True

    def _run(self, pipe: Connection) -> None:
        self._session.activity.detach()  # the supervisor cannot tell whether the child hangs, but ``hangs`` can
        with on_blocked(self._child_waits):
            self._function(self, pipe)

    def _child_waits(self) -> None:
        if self._free_waits:
            self._free_waits -= 1
            return
        self._shared[_CHILD_WAITS] += 1
        _wait_until(self._parent_has_stopped)
        if self._shared[_PARENT_IS_DONE] and awaits_inherited_flock():
            threading.Event().wait()  # it would poll forever, so let it sleep in a way that shows the deadlock

    def _parent_has_stopped(self) -> bool:
        # If both have waited equally often, the parent goes first.
        if self._shared[_PARENT_IS_DONE] or self._shared[_PARENT_WAITS] > self._shared[_CHILD_WAITS]:
            return True
        return lock_sleep(*self._parent) is not None


def _wait_until(condition: Callable[[], bool], limit_s: float = UNSEEN_WAIT_S) -> None:
    if condition():
        return
    stopwatch = Stopwatch(os.getpgrp())  # the process of the check, and so both sides
    while not condition() and stopwatch.elapsed() < limit_s:
        select.select([], [], [], POLL_S)  # unlike other ways to sleep, this is not skipped, and is no wait for a lock

"""Interrupts a call of the program under test that hangs, and any call once the sandbox has refused something."""

import os
import signal
import sqlite3
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass

from chaos import process
from chaos.hang_timer import TICK_S, HangTimer
from fencepost.base.notices import first_refusal

SIGNAL = signal.SIGUSR2  # pytest-timeout uses SIGALRM


class Hang(BaseException):
    """A call does not return. If this were an ``Exception``, Hypothesis would repeat the call in order to shrink it."""


@dataclass(frozen=True)
class _RunningCall:
    function: str
    con: object
    timer: HangTimer


class Watchdog:
    """A thread that raises ``Hang`` in the main thread."""

    def __init__(self) -> None:
        self.problem: str | None = None
        """Set once a call has hung, even if the test catches the exception."""
        self._call: _RunningCall | None = None

    @contextmanager
    def running(self) -> Iterator[None]:
        self.problem = None
        stop = threading.Event()
        thread = threading.Thread(target=self._watch, args=(stop,), daemon=True)
        previous = signal.signal(SIGNAL, lambda *_: self._raise_if_hung())
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()
            signal.signal(SIGNAL, previous)

    @contextmanager
    def watching(self, function: str, con: object) -> Iterator[None]:
        """Limit the time of a call. ``con`` is its first argument, which is usually a connection."""
        outer = self._call  # a callback may make further calls
        self._call = _RunningCall(function, con, HangTimer(process.TIMEOUT_S))
        try:
            yield
        finally:
            self._call = outer
            if self.problem:  # the program may have caught the exception, or SQLite may have raised its own
                raise Hang(self.problem)

    def _watch(self, stop: threading.Event) -> None:
        while not stop.wait(TICK_S):
            self.problem = self.problem or first_refusal()  # which the program may have caught
            if (call := self._call) and call.timer.has_run_out(os.getpid()):
                self._interrupt(call)

    def _interrupt(self, call: _RunningCall) -> None:
        self.problem = self.problem or f"{call.function}() hangs: it has not returned after {process.TIMEOUT_S:g} s"
        signal.pthread_kill(threading.main_thread().ident, SIGNAL)
        if isinstance(call.con, sqlite3.Connection):  # Python handles no signal during a statement
            with suppress(sqlite3.ProgrammingError):  # the connection is closed
                call.con.interrupt()

    def _raise_if_hung(self) -> None:
        if self._call and self.problem:
            raise Hang(self.problem)


WATCHDOG = Watchdog()

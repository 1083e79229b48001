"""Keeps a signal from ending the process while the user's data is changed.

``postponing_termination`` turns SIGTERM and SIGHUP into an exception, so that the cleanup within it runs. Afterwards,
the signal takes its usual course: it ends the process, or goes to the handler that was there before.

- Only the first signal counts. timeout(1) sends two, and the second must not interrupt the cleanup.
- The exception is never raised within ``uninterrupted``.
- Python runs handlers only in the main thread, and only that can install them. Work in another thread is thus covered
  while the main thread is within ``watching_termination``, and stops at its next call of ``raise_if_terminated``.
"""

import contextlib
import os
import signal
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from types import FrameType

from fencepost.base.host.termination import TERMINATION_SIGNALS

_Handler = Callable[[int, FrameType | None], object]


class Terminated(KeyboardInterrupt):
    """Stops the work as Ctrl-C does. It leaves ``postponing_termination`` only if a handler lets the process live."""


@dataclass
class _Postponement:
    pid: int
    is_interruptible: bool
    pending: signal.Signals | None = None


class _State:
    """This is global because signals are."""

    postponement: _Postponement | None = None


_state = _State()


@contextlib.contextmanager
def watching_termination() -> Iterator[None]:
    """Install the handlers, if this is the main thread. They change nothing outside of ``postponing_termination``."""
    with contextlib.ExitStack() as stack:
        for number in TERMINATION_SIGNALS if _is_main_thread() else ():
            previous = signal.getsignal(number)
            if callable(previous) or previous is signal.SIG_DFL:  # not if it is ignored, as under nohup
                handler = partial(_on_termination, previous if callable(previous) else _die)
                signal.signal(number, handler)
                stack.callback(_uninstall, number, handler, previous)
        yield


@contextlib.contextmanager
def postponing_termination() -> Iterator[None]:
    """Let SIGTERM and SIGHUP take effect only once the context has ended. One thread at a time may be within it."""
    postponement = _Postponement(os.getpid(), is_interruptible=_is_main_thread())
    try:
        with watching_termination():
            _state.postponement = postponement
            try:
                yield
            finally:
                postponement.is_interruptible = False
    finally:
        _state.postponement = None
        if postponement.pending is not None:
            signal.pthread_kill(threading.main_thread().ident or 0, postponement.pending)


def raise_if_terminated() -> None:
    if _state.postponement and _state.postponement.pending:
        raise Terminated(_state.postponement.pending.name)


@contextlib.contextmanager
def uninterrupted() -> Iterator[None]:
    """Protect the last cleanup within ``postponing_termination``. Only a second Ctrl-C interrupts it."""
    if _state.postponement:
        _state.postponement.is_interruptible = False
    previous = signal.getsignal(signal.SIGINT)
    if not _is_main_thread() or not callable(previous):
        yield
        return
    is_pending = False

    def defer(_number: int, _frame: FrameType | None) -> None:
        nonlocal is_pending
        is_pending = True
        signal.signal(signal.SIGINT, previous)

    signal.signal(signal.SIGINT, defer)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, previous)
        if is_pending:
            signal.raise_signal(signal.SIGINT)


def _on_termination(previous: _Handler, number: int, frame: FrameType | None) -> None:
    postponement = _state.postponement
    if postponement is None or postponement.pid != os.getpid():  # a fork inherits the handler
        previous(number, frame)
    elif postponement.pending is None:
        postponement.pending = signal.Signals(number)
        if postponement.is_interruptible:
            raise_if_terminated()


def _die(number: int, _frame: FrameType | None) -> None:
    signal.signal(number, signal.SIG_DFL)
    signal.raise_signal(number)


def _uninstall(number: int, handler: _Handler, previous: _Handler | signal.Handlers) -> None:
    if _is_main_thread() and signal.getsignal(number) is handler:  # the user may have installed another meanwhile
        signal.signal(number, previous)


def _is_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()

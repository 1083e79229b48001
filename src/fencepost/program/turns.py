"""The reproducer tool that makes several processes follow a schedule.

A schedule is a list of turns. In each, one process runs up to a *point*, such as "statement 2": just before the second
statement of its calls. "call 3, statement 2" counts only within the third call. ``END`` is the end of its calls.
"""

import contextlib
import functools
import multiprocessing
import os
import sys
import time
import traceback
import warnings
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from contextlib import AbstractContextManager
from multiprocessing.connection import Connection as Pipe

from fencepost.base.debuggers import wait_beyond_stops

CALL = "call"
STATEMENT = "statement"
COMMIT = "commit"
"""Between a statement outside of a transaction block and its automatic commit."""
END = "end"
SIGKILL = "SIGKILL"
"""In place of a point: the process is killed where it is."""
TURN_TIMEOUT_S = 2
"""A process that has not reached its point by then waits for a lock, so the next turn begins."""
START_TIMEOUT_S = 60
"""Opening a handle may run the migrations of a large project."""

Watcher = Callable[[Callable[[str], None]], AbstractContextManager[object]]
"""Within its context, calls the function with the name of each point, just before the process passes it."""


class TurnTaker:
    """The state of a process that takes turns."""

    def __init__(self) -> None:
        self.pipe: Pipe | None = None
        self.goal = f"{CALL} 1"
        self.resumed_at = time.monotonic()
        self.counts: Counter[str] = Counter()
        self.counts_in_call: Counter[str] = Counter()

    def reach(self, name: str) -> None:
        if name != CALL and not self.counts[CALL]:
            return  # the process is still opening its handle
        self.counts[name] += 1
        self.counts_in_call[name] += 1
        if name == CALL:
            self.counts_in_call.clear()
        points = (f"{name} {self.counts[name]}", f"{CALL} {self.counts[CALL]}, {name} {self.counts_in_call[name]}")
        while self.pipe is not None and self.goal in points:
            sys.stdout.flush()
            self.pipe.send(self.goal)
            self.goal = self.pipe.recv()
            self.resumed_at = time.monotonic()


TURN_TAKER = TurnTaker()


def begin_call() -> None:
    """Mark the start of a call. Each process waits at its first one until all have opened their handles."""
    TURN_TAKER.reach(CALL)


def in_turns(
    *turns: tuple[Callable[[], object], str], watch: Sequence[Watcher] = (), timeout_s: float = TURN_TIMEOUT_S
) -> None:
    """Run each function in a process of its own. For each turn in order, let its process run up to the given point."""
    warnings.filterwarnings("ignore", "This process .* is multi-threaded", DeprecationWarning)
    pipes = {}
    processes = {}
    for function in dict.fromkeys(function for function, _ in turns):
        pipes[function], child_pipe = multiprocessing.Pipe()
        target = functools.partial(take_turns, function, child_pipe, watch)
        processes[function] = multiprocessing.get_context("fork").Process(target=target)
        processes[function].start()
        child_pipe.close()
        await_point(pipes[function], f"{CALL} 1", START_TIMEOUT_S)

    for function, point in [*turns, *((function, END) for function in pipes)]:
        if point == SIGKILL:
            processes[function].kill()
            processes[function].join()
            continue
        with contextlib.suppress(OSError):  # the process has exited
            pipes[function].send(point)
        await_point(pipes[function], point, timeout_s)
    for process in processes.values():
        process.join()


def await_point(pipe: Pipe, point: str, timeout_s: float) -> None:
    with contextlib.suppress(EOFError, OSError):  # the process has exited
        while wait_beyond_stops(pipe.poll, timeout_s) and pipe.recv() != point:
            pass  # it has reached the point of an earlier turn, during which it had to wait


def take_turns(function: Callable[[], object], pipe: Pipe, watchers: Iterable[Watcher]) -> None:
    TURN_TAKER.pipe = pipe
    with contextlib.suppress(OSError):  # the program was started without one
        sys.stdin = open(0, closefd=False)  # noqa: SIM115 - multiprocessing has closed it, but pdb needs it
    try:
        with contextlib.ExitStack() as stack:
            for watcher in watchers:
                stack.enter_context(watcher(TURN_TAKER.reach))
            function()
    except Exception:  # noqa: BLE001 - it cannot propagate to the parent
        traceback.print_exc()
    finally:
        sys.stdout.flush()
        os._exit(0)  # do not wait for the threads of a library

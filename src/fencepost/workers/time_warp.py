"""While all threads of all workers only wait, their clocks jump to the end of the first wait.

A thread that waits in a way that is not known here counts as busy. Then the time goes on as usual.
"""

import contextlib
import os
import select
import selectors
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterable
from functools import partial, partialmethod, wraps
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from fencepost.engine.stopwatch import family
from fencepost.program.inside import board

LOOK_S = 0.005  # a thread counts as idle after it has waited this long
JUMP_NS, SERVER_NS = 10**8, 15 * 10**6  # the longest jump; the time that a server needs to notice one
FOR_EVER_S, THREADS = 1e9, 2**22  # Linux gives no thread a higher number
SKIPPED, LAST_JUMP = 0, 1  # no worker has these thread numbers, so ``ends`` keeps these two times there


class Waits:
    """Memory that all processes of a deployment share. ``ends[thread]`` is the time until which that thread waits."""

    def __init__(self, folder: str) -> None:
        with open(f"{folder}/waits", "ab") as file:
            file.truncate(8 * THREADS)
        self.ends, self.really_ns = board(folder, "waits"), time.monotonic_ns

    def now_ns(self) -> int:
        return self.really_ns() + self.ends[SKIPPED]

    def look_s(self) -> float:
        """The pause between two looks at the clock: short while it jumps, else long, to save CPU time."""
        return LOOK_S if self.really_ns() - self.ends[LAST_JUMP] < JUMP_NS else 10 * LOOK_S

    def jump(self, workers: Iterable[int], servers: Iterable[int]) -> int:
        """Move the clock ahead if all workers and servers are idle. Returns the nanoseconds that were skipped."""
        with contextlib.suppress(OSError):  # one of them has just ended
            os.stat("/proc/thread-self/children")  # it is missing if this Linux does not list child processes
            threads = [int(it) for one in workers for each in family(one) for it in os.listdir(f"/proc/{each}/task")]
            ahead = min(JUMP_NS, min((self.ends[each] for each in threads), default=0) - self.now_ns())
            noticed = self.really_ns() - self.ends[LAST_JUMP] > SERVER_NS
            if ahead > 0 and all(noticed and ") S " in Path(f"/proc/{each}/stat").read_text() for each in servers):
                for each in threads:  # it may have woken up, so it must report its wait again
                    self.ends[each] = 0
                self.ends[SKIPPED], self.ends[LAST_JUMP] = self.ends[SKIPPED] + ahead, self.really_ns()
                return ahead
        return 0

    def until(self, look: Callable[[float], Any], seconds: float | None) -> Any:
        """Do what ``look(seconds)`` does, in short steps: so the wait can end early when the clock has jumped."""
        seconds = FOR_EVER_S if seconds is None else min(seconds, FOR_EVER_S)
        end, step = time.monotonic() + seconds, min(LOOK_S, seconds)
        while not (found := look(step)) and (step := min(self.look_s(), end - time.monotonic())) > 0:
            # The clock stops one step before the end, so that the thread does not wake up too late.
            other_timers = signal.getitimer(signal.ITIMER_REAL)[0] or sys.modules.keys() & {"gevent", "eventlet"}
            self.ends[threading.get_native_id()] = 0 if other_timers else round((end - LOOK_S) * 1e9)
        return found


def follow(waits: Waits) -> None:
    """In a process of a worker: let Python's clocks and its common ways to wait follow the jumps."""

    def waiter() -> Any:  # the lock with which a Condition waits, and so an Event or a Queue
        lock, caller = threading.Lock(), sys._getframe(1).f_code.co_name  # noqa: SLF001 - there is no other way
        take = partial(waits.until, lambda seconds: lock.acquire(timeout=seconds))
        ours = SimpleNamespace(acquire=lambda blocks=True, wait=None: take(wait if blocks else 0), release=lock.release)
        return ours if caller == "wait" else lock

    def join(thread: threading.Thread, really: Any, timeout: float | None = None) -> None:
        waits.until(lambda seconds: really(thread, seconds) or not thread.is_alive(), timeout)

    def choose(selector: Any, really: Any, timeout: float | None = None) -> Any:
        known = timeout != 0 and all(map(_is_known, [*selector.get_map()]))
        return waits.until(partial(really, selector), timeout) if known else really(selector, timeout)

    def receive(line: socket.socket, really: Any, *arguments: Any, **options: Any) -> Any:
        if len(arguments) == 1 and line.gettimeout() != 0 and _is_known(line):
            (poll := select.poll()).register(line, select.POLLIN)
            if not waits.until(lambda seconds: poll.poll(seconds * 1000), line.gettimeout()):
                raise TimeoutError("timed out")
        return really(line, *arguments, **options)

    methods = [(threading.Thread, "join", join), (selectors.DefaultSelector, "select", choose)]
    for kind, name, instead in [*methods, (socket.socket, "recv", receive), (socket.socket, "recv_into", receive)]:
        setattr(kind, name, partialmethod(instead, getattr(kind, name)))
    vars(threading).update(_allocate_lock=waiter)
    time.sleep = lambda *given, really=time.sleep: waits.until(really, given[-1])  # in a class, it also gets self
    new: Any = {id(it): wraps(it)(lambda *_: waits.now_ns() / 1e9) for it in (time.monotonic, time.perf_counter)}
    new |= {id(it): wraps(it)(lambda *_: waits.now_ns()) for it in (time.monotonic_ns, time.perf_counter_ns)}
    for names in [getattr(module, "__dict__", {}) for module in sys.modules.values()]:  # some have imported a clock
        for name in [name for name, value in names.items() if id(value) in new]:
            names[name] = new[id(names[name])]


def _is_known(line: Any) -> bool:
    """Whether this socket leads to a worker or to our Redis. The clock of any other server does not jump."""
    with contextlib.suppress(OSError), contextlib.ExitStack() as end:  # it is no socket, or not connected
        if isinstance(line, int):
            end.callback((line := socket.socket(fileno=line)).detach)
        return not (peer := line.getpeername()) or f":{peer[1]}/" in os.environ.get("REDIS_URL", "")
    return False

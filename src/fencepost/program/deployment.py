"""Starts real workers, and does something to the first one at a place. A program that shows it brings this along."""

import contextlib
import json
import os
import select
import signal
import socket
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import psutil

from fencepost.program.inside import FOLDER, board

GRACE_S = 10  # so long, a worker may take to stop: Docker kills it then, Kubernetes after 30 s


class Deployment(contextlib.ExitStack):
    """Workers of the module ``name``, in this folder. ``count``: how often they came to each place, as to "did a"."""

    now: Callable[[], float] = staticmethod(time.monotonic)
    look_s = 0.05

    def __init__(self, folder: Path, name: str, command: Sequence[str], lease_s: float, stop: int) -> None:
        super().__init__()
        self.folder, self.name, self.command, self.lease_s, self.stop = folder, name, command, lease_s, stop
        self.count, self.processes, self.story = Counter[str](), list[psutil.Popen](), list[str]()
        self.wanted, self.there, self.ends = "", list[Any](), True
        self.line = self.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        self.line.bind(str(folder / "places"))
        (folder / "board").write_bytes(bytes(16))
        self.board = board(str(folder))

    def start(self, *calls: Sequence[str]) -> psutil.Popen:
        """A worker; or a process that calls these functions of the module."""
        text = f"import sitecustomize\nfor each in {calls or [['worker']]}: sitecustomize.call({self.name!r}, *each)"
        python = [sys.executable, "-c", text + "\nimport os; os._exit(0)" * bool(calls)]
        path = f"{self.folder}:{os.environ.get('PYTHONPATH', '')}"
        signal.signal(signal.SIGINT, signal.default_int_handler)  # if we ignore it, so does the worker
        with open(self.folder / f"log {len(self.processes)}", "w") as log:
            options: Any = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, "start_new_session": True}
            options["env"] = os.environ | {FOLDER: str(self.folder), "PYTHONPATH": path, "PYTHONUNBUFFERED": "1"}
            self.processes.append(process := psutil.Popen(python if calls else self.command or python, **options))
        self.callback(send, signal.SIGKILL, process)
        return process

    def put(self, jobs: str) -> bool:
        """Whether these jobs could be put in."""
        process = self.start(["make"], *(["put", job] for job in jobs))
        self.wait(20, lambda: process.poll() is not None)
        self.count.clear()
        return bool(process.poll() == 0)

    def start_until(self, place: str, seconds: float = 20) -> bool:
        """Start the first worker. Whether it comes to this place: there, it stands still."""
        self.wanted, self.board[1] = place, True
        self.first = self.start()
        self.wait(seconds, lambda: self.there or self.first.poll() is not None)
        self.wait(0.3 * place.startswith("the start of"))  # a job takes time, and the rest of the worker goes on
        return bool(self.there)

    def wait(self, seconds: float, until: Callable[[], object] = lambda: False) -> bool:
        """Let the workers run until the condition is true. False if the seconds are over first."""
        end = self.now() + seconds
        while not (over := until()) and self.now() < end:
            look = time.monotonic() + self.look_s
            while (left := look - time.monotonic()) > 0 and select.select([self.line], [], [], left)[0]:
                told, address = self.line.recvfrom(9999)
                name, *more = json.loads(told)
                self.count[name] += 1
                self.came(f"{name} #{self.count[name]}", address, *more)
        return bool(over)

    def came(self, place: str, address: bytes, _asked: float, process: int, thread: int, limit: int) -> None:
        if place == self.wanted:
            self.there, self.board[1] = [address, process, thread, limit], False
        else:
            self.go_on(address=address)

    def go_on(self, word: bytes = b"go on", address: bytes = b"") -> None:
        with contextlib.suppress(ConnectionError):  # it is dead, or a handler of a signal has raised
            self.line.sendto(word, address or self.there[0])

    def signal(self, number: int, process: int) -> None:
        """Send the signal. The main thread handles it, so another thread waits a moment before it goes on."""
        os.kill(process, number)
        self.wait(0.4 * (self.there[2] != process), lambda: self.first.poll() is not None)
        self.go_on()

    def another(self, seconds: float) -> None:
        """Move the clock of all workers ahead by these seconds, and start the next worker."""
        self.story.append(f"the next one, {f'{seconds:g} s later' if seconds else 'at once'}")
        self.board[0] += round(seconds * 1e9)
        self.start()
        self.settle()

    def settle(self) -> None:
        """Until the workers have done what they can."""
        self.wait(6)


def send(number: int, process: psutil.Process, children: Sequence[psutil.Process] = ()) -> list[psutil.Process]:
    """Send a signal to all processes of a worker, also to those with a group of their own; these are returned."""
    with contextlib.suppress(psutil.NoSuchProcess):
        children = [*children, *process.children(recursive=True)]
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, number)
    for child in children:
        with contextlib.suppress(psutil.NoSuchProcess):
            child.send_signal(number)
    return [*children]


def killed(run: Deployment) -> str:
    """A worker is killed, with all its processes; the next one begins when the lease is over."""
    send(signal.SIGKILL, run.first)
    run.first.wait()  # until then, others find its number in use
    run.another(run.lease_s)
    return "killed after"


def stopped(run: Deployment) -> str:
    """A worker is told to stop, and the next one begins at once: a job must be finished, or given back."""
    children = send(0, run.first)
    run.signal(run.stop, run.first.pid)
    run.ends = run.wait(GRACE_S, lambda: run.first.poll() is not None)
    send(signal.SIGKILL, run.first, children)  # as at the end of a container
    run.another(0)
    return f"gets {signal.Signals(run.stop).name} after"


def limited(run: Deployment) -> str:
    """The time limit of a job is over: the signal comes for which the worker has a handler."""
    _, process, _, limit = run.there
    run.signal(limit, process)
    run.settle()
    run.another(run.lease_s)
    return f"gets {signal.Signals(limit).name}, its time limit, after"


def held_up(run: Deployment) -> str:
    """A worker stands still for longer than its lease, while the next one works; then it goes on."""
    send(signal.SIGSTOP, run.first)
    run.another(run.lease_s)
    send(signal.SIGCONT, run.first)
    run.go_on()
    run.settle()
    return "stands still while the next one works, after"


def unanswered(run: Deployment) -> str:
    """The server has done what a worker asked, but the connection breaks: the driver raises its own error."""
    run.go_on(b"lost")
    run.settle()
    run.another(run.lease_s)
    return "does not get the answer to"


EVENTS = {each.__name__: each for each in (killed, stopped, limited, held_up, unanswered)}

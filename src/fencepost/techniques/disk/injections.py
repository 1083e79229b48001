"""Make one system call of a traced process fail, or kill the process there.

A call is first traced without a fault. ``possible_injections`` reads that trace, and the call is then repeated once for
each injection that is to be tried.
"""

import enum
import re
from collections import Counter
from collections.abc import Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path

from fencepost.engine.fork import Fork
from fencepost.techniques.disk.strace import traced
from fencepost.techniques.disk.syscall_table import KIND_OF_SYSCALL, SYSCALL_GROUPS, SyscallKind

TRACE_LINE = re.compile(r"^(?P<thread>\d+) +(?P<syscall>\w+)\((?P<arguments>.*)", re.MULTILINE)
"""Matches a line such as ``7 fsync(3</data/queue.db>) = 0``."""

CREATES_A_FILE = re.compile("creat|O_CREAT|O_TMPFILE")


class Effect(enum.Enum):
    """What an injection does to its system call."""

    FAIL_FROM_THEN_ON = enum.auto()
    FAIL_ONCE = enum.auto()
    KILL = enum.auto()


@dataclass(frozen=True)
class Injection:
    """A fault at one invocation of a system call."""

    effect: Effect
    syscall: str
    invocation: int
    """Counts the invocations of this system call by one thread, starting at 1."""
    path: str
    """The file that the invocation works on, relative to the storage directory; empty for the directory itself."""

    @property
    def kills(self) -> bool:
        """Whether the process is expected to die."""
        return self.effect is Effect.KILL

    @property
    def option(self) -> str:
        """The option that makes strace inject the fault."""
        match self.effect:
            case Effect.FAIL_FROM_THEN_ON:
                return f"-einject={self.syscall}:error={self._error}:when={self.invocation}+"
            case Effect.FAIL_ONCE:
                return f"-einject={self.syscall}:error={self._error}:when={self.invocation}"
            case Effect.KILL:
                return f"-einject={self.syscall}:signal=SIGKILL:when={self.invocation}"

    @property
    def description(self) -> str:
        """The line that introduces the disturbed call in a report."""
        invocation = f"its {self.syscall} number {self.invocation}"
        file = self.path or "its folder"
        match self.effect:
            case Effect.FAIL_FROM_THEN_ON:
                return f"the disk says {self._error} from {invocation} on, on {file}:"
            case Effect.FAIL_ONCE:
                return f"the disk says {self._error} at {invocation}, on {file}:"
            case Effect.KILL:
                return f"its process is killed at {invocation}, on {file}:"

    @property
    def _error(self) -> str:
        return SYSCALL_GROUPS[KIND_OF_SYSCALL[self.syscall]].error


def injecting(process: Fork, injection: Injection | None, trace_file: Path) -> AbstractContextManager[object]:
    """Trace a fork into a file, and inject a fault. With None, write the trace for ``possible_injections``."""
    output = ("-o", str(trace_file), "-s0")  # -s0 leaves out the data that is read and written
    if injection is None:
        return traced(process, KIND_OF_SYSCALL, *output, "-y")  # -y shows the path of each file descriptor
    return traced(process, [injection.syscall], *output, injection.option)


def error_was_injected(trace: str) -> bool:
    """Return whether strace has made a system call fail. A repeated call may take a path that avoids the fault."""
    return "(INJECTED)" in trace


def possible_injections(trace: str, directory: Path) -> Iterator[Injection]:
    """Yield each fault of each system call in the trace that works on a file in this directory."""
    path_in_directory = re.compile(re.escape(str(directory)) + r'/?(?P<path>[^">]*)')
    count_in_thread: Counter[tuple[str, str]] = Counter()
    count_in_process: Counter[str] = Counter()
    for thread, syscall, arguments in TRACE_LINE.findall(trace):
        count_in_thread[thread, syscall] += 1
        count_in_process[syscall] += 1
        kind = KIND_OF_SYSCALL[syscall]
        file = path_in_directory.search(arguments)
        if file is None:
            continue
        if kind is SyscallKind.OPEN and not CREATES_A_FILE.search(syscall + arguments):
            continue
        # strace counts by thread. When the call is repeated, one thread of a pool may do the work of all.
        invocations = {count_in_thread[thread, syscall], count_in_process[syscall]}
        for invocation in sorted(invocations):
            for effect in _effects_for(kind):
                yield Injection(effect, syscall, invocation, file["path"])


def _effects_for(kind: SyscallKind) -> tuple[Effect, ...]:
    if kind is SyscallKind.OPEN:
        # After a single failure, SQLite would try again and end up with a read-only connection.
        return (Effect.FAIL_FROM_THEN_ON, Effect.KILL)
    if kind is SyscallKind.READ:
        # A kill at a read leaves the same files as a kill at the next change.
        return (Effect.FAIL_FROM_THEN_ON, Effect.FAIL_ONCE)
    return (Effect.FAIL_FROM_THEN_ON, Effect.FAIL_ONCE, Effect.KILL)

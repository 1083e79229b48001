"""Make one system call of a traced process fail, or kill the process there.

A call of the code under test first runs under ``tracing``, without a fault. ``possible_injections`` reads that trace
and lists the faults. The call then runs again under ``injecting``, once for each fault that is tried.

An *invocation* is one use of a system call, such as the third ``fsync``. "Call" alone never means a system call here.
"""

import enum
import re
from collections import Counter
from collections.abc import Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path

from fencepost.base.text import one_line
from fencepost.gate.building_blocks.strace import decode_path, traced
from fencepost.gate.building_blocks.syscall_table import KIND_OF_SYSCALL, SYSCALL_GROUPS, SyscallKind
from fencepost.gate.engine.fork import Fork
from fencepost.storage.files.trace import display_name

TRACE_LINE = re.compile(r"^(?P<thread>\d+) +(?P<syscall>\w+)\((?P<arguments>.*)", re.MULTILINE)
"""Matches a line such as ``7 fsync(3</data/queue.db>) = 0``."""

PRINTED_PATH = re.compile(r'["<]([^"<>]*)[">]')
"""Matches a path in a trace: ``"/data/queue.db"`` as an argument, or ``</data/queue.db>`` after a file descriptor.

A real trace has each byte of these as an escape; see ``traced``.
"""

CREATION_FLAG = re.compile("O_CREAT|O_TMPFILE")


class InjectionKind(enum.Enum):
    """What an injection does to its system call."""

    FAIL_FROM_THEN_ON = enum.auto()
    FAIL_ONCE = enum.auto()
    KILL = enum.auto()


@dataclass(frozen=True)
class Injection:
    """A fault at one invocation of a system call."""

    kind: InjectionKind
    syscall: str
    invocation: int
    """The number of the invocation, counted from 1 since strace attached.

    strace counts in each thread separately, so the fault hits every thread that reaches this number.
    """
    path: str
    """The file that the invocation works on, relative to the storage directory; empty for the directory itself."""

    @property
    def kills(self) -> bool:
        """Whether the process is expected to die."""
        return self.kind is InjectionKind.KILL

    @property
    def option(self) -> str:
        """The option that makes strace inject the fault."""
        match self.kind:
            case InjectionKind.FAIL_FROM_THEN_ON:
                return f"-einject={self.syscall}:error={self._error}:when={self.invocation}+"
            case InjectionKind.FAIL_ONCE:
                return f"-einject={self.syscall}:error={self._error}:when={self.invocation}"
            case InjectionKind.KILL:
                return f"-einject={self.syscall}:signal=SIGKILL:when={self.invocation}"

    @property
    def description(self) -> str:
        """The fault, in the words of a report."""
        file = one_line(display_name(self.path)) or "the directory"
        invocation = f"{self.syscall}() #{self.invocation} on {file}"
        match self.kind:
            case InjectionKind.FAIL_FROM_THEN_ON:
                return f"{invocation} and each later {self.syscall}() fail with {self._error}"
            case InjectionKind.FAIL_ONCE:
                return f"{invocation} fails with {self._error}"
            case InjectionKind.KILL:
                return f"killed by SIGKILL at {invocation}"

    @property
    def _error(self) -> str:
        return SYSCALL_GROUPS[KIND_OF_SYSCALL[self.syscall]].error


def tracing(process: Fork, trace_file: Path) -> AbstractContextManager[object]:
    """Trace a fork without injecting a fault, and write the trace that ``possible_injections`` reads."""
    return traced(process, KIND_OF_SYSCALL, *_output_options(trace_file), "-y")  # -y shows the paths of descriptors


def injecting(process: Fork, injection: Injection, trace_file: Path) -> AbstractContextManager[object]:
    """Inject a fault into a fork, and write the trace that ``error_was_injected`` reads."""
    return traced(process, [injection.syscall], *_output_options(trace_file), injection.option)


def _output_options(trace_file: Path) -> tuple[str, ...]:
    return ("-o", str(trace_file), "-s0")  # -s0 leaves out the data that is read and written


def error_was_injected(trace: str) -> bool:
    """Return whether strace made a system call fail. When a call is repeated, it may never reach the invocation."""
    return "(INJECTED)" in trace


def possible_injections(trace: str, directory: Path) -> Iterator[Injection]:
    """Yield the possible faults for each invocation in the trace that works on this directory or a file in it.

    An ``open`` gets a fault only if it can create a file.
    """
    count_in_thread: Counter[tuple[str, str]] = Counter()
    count_in_process: Counter[str] = Counter()
    for thread, syscall, arguments in TRACE_LINE.findall(trace):
        count_in_thread[thread, syscall] += 1
        count_in_process[syscall] += 1
        syscall_kind = KIND_OF_SYSCALL[syscall]
        path = _first_path_within(directory, arguments)
        if path is None:
            continue
        if syscall_kind is SyscallKind.OPEN and not _can_create_file(syscall, arguments):
            continue
        # strace counts in each thread separately. When the call is repeated, the threads of a pool may share the work
        # as they did here, or one thread may do all of it. The invocation has a different number then, so try both.
        invocations = {count_in_thread[thread, syscall], count_in_process[syscall]}
        for invocation in sorted(invocations):
            for kind in _injection_kinds_for(syscall_kind):
                yield Injection(kind, syscall, invocation, path)


def _first_path_within(directory: Path, arguments: str) -> str | None:
    """Return the first path of an invocation that is the directory or lies in it, relative to the directory."""
    for path in map(decode_path, PRINTED_PATH.findall(arguments)):
        if f"{path}/".startswith(f"{directory}/"):  # with the slash, /data does not match /data2
            return path.removeprefix(str(directory)).removeprefix("/")
    return None


def _can_create_file(syscall: str, arguments: str) -> bool:
    """Return whether this invocation of an ``open`` system call creates its file if the file is missing."""
    return syscall == "creat" or CREATION_FLAG.search(arguments) is not None


def _injection_kinds_for(syscall_kind: SyscallKind) -> tuple[InjectionKind, ...]:
    if syscall_kind is SyscallKind.OPEN:
        # After a single failure, SQLite would try again and get a read-only connection, so never fail just once.
        return (InjectionKind.FAIL_FROM_THEN_ON, InjectionKind.KILL)
    if syscall_kind is SyscallKind.READ:
        # A kill at a read would leave the same files as a kill at the next change, so do not kill here.
        return (InjectionKind.FAIL_FROM_THEN_ON, InjectionKind.FAIL_ONCE)
    return (InjectionKind.FAIL_FROM_THEN_ON, InjectionKind.FAIL_ONCE, InjectionKind.KILL)

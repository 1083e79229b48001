"""The faults that the built-in techniques inject. Each is a ``timeline.Fault``, and writes its own reproducer lines.

Statements are counted from 1. If a fault's reproducer opens the handle within its function ``call``, the statements of
``open`` count, too.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from signal import Signals

from fencepost.program.forks import beside_a_copy, copied_within, in_a_copy
from fencepost.program.network import cancelled_unanswered
from fencepost.program.signals import interrupted
from fencepost.program.tasks import cancelled, meanwhile
from fencepost.program.threads import at_once, in_two_threads
from fencepost.reproducer.calls import ANYIO_SCOPE_OPTION
from fencepost.reproducer.fault_writer import SHARE_FIRST_HANDLE, FaultWriter, Tool
from fencepost.reproducer.lines import awaits, indented, printing_result


@dataclass(frozen=True)
class FunctionReturn:
    """The moment within a call at which a C function with this name returns for the ``number``-th time."""

    function: str
    number: int


# Crashes and signals


@dataclass(frozen=True)
class Killed:
    """The process is killed before a statement. If ``statement`` is None, it is killed after the call returns."""

    statement: int | None

    def render(self, writer: FaultWriter) -> list[str]:
        arguments = [] if self.statement is None else [self.statement]
        return [
            *writer.calls.close(),  # the child process must not inherit an open handle
            *writer.define_with_own_handle("call", printing_result(writer.call_lines), client=0),
            *writer.invoke(writer.storage_tool("killed"), *arguments),
            *writer.calls.open(),
        ]


@dataclass(frozen=True)
class Interrupted:
    """A signal arrives in the middle of the call."""

    at: FunctionReturn
    signal: Signals = Signals.SIGINT

    def render(self, writer: FaultWriter) -> list[str]:
        arguments = [self.at.number, repr(self.at.function)]
        if self.signal != Signals.SIGINT:
            arguments.append(f"signal.{self.signal.name}")
        return [*writer.calls.reopen(), *writer.define_call(), *writer.invoke(interrupted, *arguments)]


# Other clients


@dataclass(frozen=True)
class Interleaved:
    """The rivals run on a second handle while the call is paused before a statement."""

    statement: int

    def render(self, writer: FaultWriter) -> list[str]:
        if awaits(writer.rival_lines):  # the rivals run in their own event loop, so they need their own handle
            other = writer.define_with_own_handle("other", writer.rival_lines, client=1)
        else:
            other = writer.define_other()
        return [
            *other,
            *writer.define_with_own_handle("call", printing_result(writer.call_lines), client=0),
            *writer.invoke(writer.storage_tool("before_statement"), self.statement, "other"),
        ]


@dataclass(frozen=True)
class BothPaused:
    """While the call is paused before a statement, the rivals begin on a second handle. They finish after the call."""

    statement: int
    rival_statement: int | None
    """The statement before which the rivals pause, or None if they pause where they sleep."""

    def render(self, writer: FaultWriter) -> list[str]:
        return [
            *writer.define_with_own_handle("other", writer.rival_lines, client=1),
            *writer.define_with_own_handle("call", printing_result(writer.call_lines), client=0),
            *writer.invoke(writer.storage_tool("both_halfway"), self.statement, "other", self.rival_statement or 0),
        ]


@dataclass(frozen=True)
class ReadLockHeld:
    """Another connection holds a read lock during the whole call."""

    def render(self, writer: FaultWriter) -> list[str]:
        if not writer.has_storage_tool("while_read"):  # on this storage, a reader blocks nobody
            return writer.without_fault()
        writer.may_block = True
        contexts = [f"{writer.use(writer.storage_tool('while_read'))}()"]
        if writer.must_suppress_error:
            contexts.insert(0, "contextlib.suppress(Exception)")
        return [
            *writer.calls.reopen(),  # first, since the lock may keep a new handle from opening
            f"with {', '.join(contexts)}:",
            *indented(printing_result(writer.call_lines)),
        ]


@dataclass(frozen=True)
class WriteLockHeld:
    """Another connection takes a write lock before a statement, and holds it until the call is over."""

    statement: int

    def render(self, writer: FaultWriter) -> list[str]:
        writer.may_block = True
        # The tool sees only connections that are opened within ``call``, so open the handle there. Later steps must use
        # the same handle, so make it global.
        opening = [SHARE_FIRST_HANDLE, *writer.calls.open()]
        return [
            *writer.calls.discard(),
            *writer.define_call(opening),
            *writer.invoke_in_current_loop(writer.storage_tool("while_written"), self.statement, prelude=opening),
        ]


# Connections to a server


@dataclass(frozen=True)
class RequestLost:
    """The connection breaks before a statement reaches the server."""

    statement: int

    def render(self, writer: FaultWriter) -> list[str]:
        return _with_broken_connection(writer, writer.storage_tool("disconnected"), self.statement)


@dataclass(frozen=True)
class ResponseLost:
    """The server executes a statement, but the connection breaks before the response arrives."""

    statement: int

    def render(self, writer: FaultWriter) -> list[str]:
        return _with_broken_connection(writer, writer.storage_tool("unanswered"), self.statement)


def _with_broken_connection(writer: FaultWriter, tool: Tool, statement: int) -> list[str]:
    lines = [*writer.calls.reopen(), *writer.define_call(), *writer.invoke_in_current_loop(tool, statement)]
    if not writer.is_last:
        lines += writer.calls.reopen()
    return lines


# Threads that share a handle


@dataclass(frozen=True)
class ThreadPreempted:
    """The rivals run in a second thread while the call is paused."""

    at: FunctionReturn
    rival_at: FunctionReturn | None = None
    """Where the second thread pauses until the call is over. None if it does not pause."""

    def render(self, writer: FaultWriter) -> list[str]:
        arguments = [self.at.number, "other", repr(self.at.function)]
        if self.rival_at is not None:
            arguments += [self.rival_at.number, repr(self.rival_at.function)]
        return [*_on_shared_handle(writer), *writer.invoke(in_two_threads, *arguments)]


@dataclass(frozen=True)
class ThreadsRacing:
    """The call and its rivals run in two threads at full speed."""

    def render(self, writer: FaultWriter) -> list[str]:
        return [*_on_shared_handle(writer), *writer.invoke(at_once, "other")]


def _on_shared_handle(writer: FaultWriter, rival_prelude: Sequence[str] = ()) -> list[str]:
    """Define ``other`` and ``call``, which both use a new first handle."""
    return [*writer.calls.reopen(), *writer.define_other(rival_prelude), *writer.define_call()]


# Child processes that inherit a handle


@dataclass(frozen=True)
class CalledInFork:
    """A child process makes the call."""

    def render(self, writer: FaultWriter) -> list[str]:
        return [*writer.calls.reopen(), *writer.define_call(writer.after_fork()), *writer.invoke(in_a_copy)]


@dataclass(frozen=True)
class ForkedDuringCall:
    """A second thread forks while the call is paused, and the rivals run in the child process."""

    at: FunctionReturn

    def render(self, writer: FaultWriter) -> list[str]:
        return [
            *_on_shared_handle(writer, writer.after_fork()),
            *writer.invoke(copied_within, self.at.number, "other", repr(self.at.function)),
        ]


@dataclass(frozen=True)
class RacingWithFork:
    """The rivals run in a child process, at the same time as the call."""

    def render(self, writer: FaultWriter) -> list[str]:
        return [*_on_shared_handle(writer, writer.after_fork()), *writer.invoke(beside_a_copy, "other")]


# Tasks that share a handle. See ``fencepost.program.tasks`` for the numbering of moments.


@dataclass(frozen=True)
class TaskOvertaken:
    """The rivals run in a second task while the call is suspended."""

    moments: tuple[int, ...]

    def render(self, writer: FaultWriter) -> list[str]:
        return _in_task(writer, meanwhile, self.moments)


@dataclass(frozen=True)
class TaskCancelled:
    """The task of the call is cancelled at each of the moments. Any rivals run just before the first cancellation."""

    moments: tuple[int, ...]
    anyio_scope: bool = False
    """Whether the cancellation goes through an ``anyio.CancelScope`` rather than ``Task.cancel``."""

    def render(self, writer: FaultWriter) -> list[str]:
        options = [ANYIO_SCOPE_OPTION] if self.anyio_scope else []
        return _in_task(writer, cancelled, self.moments, options)


@dataclass(frozen=True)
class TaskCancelledBeforeResult:
    """The task of the call is cancelled while the response that it is waiting for is held back."""

    moments: tuple[int, ...]

    def render(self, writer: FaultWriter) -> list[str]:
        return _in_task(writer, cancelled_unanswered, self.moments)


def _in_task(writer: FaultWriter, tool: Tool, moments: Sequence[int], options: Sequence[str] = ()) -> list[str]:
    arguments = ["call", *map(str, moments)]
    if writer.rival_lines:
        arguments.append("other=other")
    arguments += options
    return [
        *writer.calls.reopen(),
        *writer.define_other(),
        *writer.define("call", printing_result(writer.call_lines)),
        f"await {writer.use(tool)}({', '.join(arguments)})",
    ]

"""The faults that the built-in techniques inject. Each is a ``timeline.Fault``, and writes its own reproducer lines.

Statements are counted from 1. If a fault's reproducer opens the handle within the function of the call, the statements
of ``open`` count, too.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from signal import Signals

from fencepost.gate.reproducer.calls import ANYIO_SCOPE_OPTION
from fencepost.gate.reproducer.expectation import ACTUAL
from fencepost.gate.reproducer.fault_writer import FaultWriter, Tool, with_own_handle
from fencepost.gate.reproducer.in_turns import EXPLANATION, call_of_in_turns, turn_argument, watchers_for
from fencepost.gate.reproducer.lines import indented, suppressing_errors
from fencepost.gate.reproducer.turns import Turn
from fencepost.model.base import CLOSE, EXIT
from fencepost.program.effect_log import killed_at_effect
from fencepost.program.forks import (
    beside_a_copy,
    child_ends_within,
    copied_within,
    forked_in_advance,
    in_a_copy,
    run_exit_handlers,
)
from fencepost.program.network import cancelled_unanswered
from fencepost.program.shared_connections import forks_share_connection
from fencepost.program.signals import interrupted
from fencepost.program.sqlite import during_write
from fencepost.program.tasks import cancelled, meanwhile
from fencepost.program.threads import at_once, in_two_threads
from fencepost.program.turns import CALL, TURN_TIMEOUT_S, in_turns


@dataclass(frozen=True)
class FunctionReturn:
    """The moment within a call at which a C function with this name returns for the ``number``-th time."""

    function: str
    number: int

    def __str__(self) -> str:
        return f"when call {self.number} of the C function {self.function}() returns"


# Crashes and signals


@dataclass(frozen=True)
class Killed:
    """The process is killed before a statement. If ``statement`` is None, it is killed after the call returns."""

    statement: int | None

    def render(self, writer: FaultWriter) -> list[str]:
        tool = writer.storage_tool("killed")
        if self.statement is None:
            announcement = writer.calls.announce(f"{writer.function}() returned")
            return [*_define_victim(writer, "as soon as the call has returned", announcement), *writer.invoke(tool)]
        return [*_define_victim(writer, _before(self.statement)), *writer.invoke(tool, self.statement)]


@dataclass(frozen=True)
class KilledAtEffect:
    """The process is killed just before or just after its call of an effect with this number, counted from 1."""

    number: int
    is_after: bool

    def render(self, writer: FaultWriter) -> list[str]:
        when = f"just {'after' if self.is_after else 'before'} its effect number {self.number}"
        return [*_define_victim(writer, when), *writer.invoke(killed_at_effect, self.number, f"after={self.is_after}")]


def _define_victim(writer: FaultWriter, when: str, epilogue: Sequence[str] = ()) -> list[str]:
    """Define the function of a child process that opens a handle and makes the call, and say when it is killed."""
    body = [*writer.opening_for_program(), *writer.call_lines, *epilogue]  # a local handle would be closed on return
    return [
        *writer.no_handles(),  # the child process must not inherit an open handle
        *writer.handles.declare(client=0),
        *writer.define_synchronously(writer.call_name, body),
        *writer.comment(f"Run the call in a child process, and kill that process {when}."),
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
        signal_name = "SIGINT (Ctrl-C)" if self.signal == Signals.SIGINT else self.signal.name
        return [
            *writer.new_handles(),
            *writer.define_call(),
            *writer.comment(f"Deliver {signal_name} {self.at}."),
            *writer.invoke(interrupted, *arguments),
        ]


def _before(statement: int) -> str:
    return f"before its storage access number {statement}"


# Other clients


@dataclass(frozen=True)
class Scheduled:
    """The call and its rivals take turns, each client in a process of its own. An actor's number is its client's."""

    turns: tuple[Turn, ...]

    def render(self, writer: FaultWriter) -> list[str]:
        point_names = {turn.point_name for turn in self.turns}
        handles = writer.no_handles()
        names, definitions = writer.define_processes(marks_each_call=CALL in point_names)
        turns = [turn_argument(names[turn.actor], turn.point, _comment_on(turn)) for turn in self.turns]
        watchers = watchers_for(point_names, writer.calls.dialect)
        timeout_s = writer.sleep_s + TURN_TIMEOUT_S if writer.sleep_s else None
        writer.tools += [*watchers, in_turns]
        writer.may_block = False  # the waits must be real
        return [*handles, *definitions, *writer.comment(EXPLANATION), *call_of_in_turns(turns, watchers, timeout_s)]


def _comment_on(turn: Turn) -> str:
    return "it has to wait for a lock before that" if turn.waits else turn.request


@dataclass(frozen=True)
class ReadLockHeld:
    """Another connection holds a read lock during the whole call."""

    def render(self, writer: FaultWriter) -> list[str]:
        handles = writer.new_handles()  # first, since the lock may keep a new handle from opening
        writer.may_block = True
        return [
            *handles,
            "",
            *writer.comment("Run the call while another connection holds a read lock."),
            f"with {writer.use(writer.storage_tool('while_read'))}(address={writer.calls.address}):",
            *indented(writer.call_lines),
        ]


@dataclass(frozen=True)
class WriteLockHeld:
    """Another connection takes a write lock before a statement, and holds it until the call is over."""

    statement: int

    def render(self, writer: FaultWriter) -> list[str]:
        writer.may_block = True
        handles = writer.no_handles()
        # The tool sees only connections that are opened within the call. Later steps must use the same handle.
        opening = writer.opening_for_program()
        writer.handles.note_opened(client=0)
        tool = writer.storage_tool("while_written")
        return [
            *handles,
            *writer.define_call(opening),
            *writer.comment(f"Run the call. Just {_before(self.statement)}, {writer.calls.dialect.write_lock}."),
            *writer.invoke_in_current_loop(tool, self.statement, f"address={writer.calls.address}", prelude=opening),
        ]


@dataclass(frozen=True)
class BriefWriteLock:
    """Another connection takes a write lock before a statement of SQLite, and soon releases it."""

    statement: int
    creates_storage: bool

    def render(self, writer: FaultWriter) -> list[str]:
        handles = [] if self.creates_storage else writer.no_handles()
        opening = [] if writer.has_failed_to_open else writer.calls.open()
        return [
            *handles,
            *writer.define_call(opening),
            *writer.comment(f"Run the call. Just {_before(self.statement)}, another connection starts a short write."),
            *writer.invoke_in_current_loop(
                during_write, self.statement, f"address={writer.calls.address}", prelude=opening
            ),
        ]


# Connections to a server


@dataclass(frozen=True)
class RequestLost:
    """The connection breaks before a statement reaches the server."""

    statement: int

    def render(self, writer: FaultWriter) -> list[str]:
        comment = f"Break the connection before the call's request number {self.statement} reaches the server."
        return _with_broken_connection(writer, writer.storage_tool("disconnected"), self.statement, comment)


@dataclass(frozen=True)
class ResponseLost:
    """The server executes a statement, but the connection breaks before the response arrives."""

    statement: int

    def render(self, writer: FaultWriter) -> list[str]:
        comment = f"Let the server execute the call's request number {self.statement}, but lose the response."
        return _with_broken_connection(writer, writer.storage_tool("unanswered"), self.statement, comment)


def _with_broken_connection(writer: FaultWriter, tool: Tool, statement: int, comment: str) -> list[str]:
    lines = [
        *writer.new_handles(),
        *writer.define_call(),
        *writer.comment(comment),
        *writer.invoke_in_current_loop(tool, statement),
    ]
    if closing := writer.handles.close_all():  # later steps use a new handle
        lines += suppressing_errors(closing)
    return lines


# Threads that share a handle


@dataclass(frozen=True)
class ThreadPreempted:
    """The rivals run in a second thread while the call is paused."""

    at: FunctionReturn
    rival_at: FunctionReturn | None = None
    """Where the second thread pauses until the call is over. None if it does not pause."""

    def render(self, writer: FaultWriter) -> list[str]:
        writer.name_actors("thread")
        arguments = [self.at.number, writer.rival_name, repr(self.at.function)]
        comment = f"Pause thread A {self.at}, and run thread B."
        if self.rival_at is not None:
            arguments += [self.rival_at.number, repr(self.rival_at.function)]
            comment += f" Pause B {self.rival_at}, until A has finished."
        return [*_on_shared_handle(writer), *writer.comment(comment), *writer.invoke(in_two_threads, *arguments)]


@dataclass(frozen=True)
class ThreadsRacing:
    """The call and its rivals run in two threads at full speed."""

    def render(self, writer: FaultWriter) -> list[str]:
        writer.name_actors("thread")
        writer.depends_on_timing = True
        return [
            *_on_shared_handle(writer),
            *writer.comment("Run both threads concurrently."),
            *writer.invoke(at_once, writer.rival_name),
        ]


def _on_shared_handle(writer: FaultWriter, rival_prelude: Sequence[str] = ()) -> list[str]:
    """Define the functions of the call and of its rivals, which both use a new first handle."""
    return [*writer.new_handles(), *writer.define_call(), *writer.define_rivals(rival_prelude)]


# Child processes that inherit a handle


@dataclass(frozen=True)
class CalledInFork:
    """A child process runs the call."""

    def render(self, writer: FaultWriter) -> list[str]:
        return [
            *writer.new_handles(),
            *writer.define_call(writer.after_fork()),
            *writer.comment("Fork, and run the call in the child process, on the handle that it inherits."),
            *writer.invoke(in_a_copy),
        ]


@dataclass(frozen=True)
class ForkEnds:
    """A child process closes the handle, or exits without closing it. The operation stands for that."""

    def render(self, writer: FaultWriter) -> list[str]:
        return [
            *writer.new_handles(),
            *_define_ending(writer, writer.function),
            *writer.comment(f"Fork a child process that {ENDINGS[writer.function]}."),
            f"{writer.use(in_a_copy)}({writer.calls.names.variable('child')})",
        ]


@dataclass(frozen=True)
class ForkEndsDuringCall:
    """A second thread forks while the call is paused. The child ends, and then any rival runs in another process."""

    at: FunctionReturn
    ending: str
    """A key of ``ENDINGS``."""

    def render(self, writer: FaultWriter) -> list[str]:
        writer.name_actors("process")
        lines = writer.no_handles()
        arguments = [self.at.number, repr(self.at.function), writer.calls.names.variable("child")]
        comment = f"Pause process A {self.at}. Another of its threads then forks a child that {ENDINGS[self.ending]}."
        if writer.rival_lines:
            run_rival = writer.calls.names.variable(f"run_{writer.rival_name}")
            body = with_own_handle(writer.calls, writer.rival_lines, client=1)
            lines += writer.define_synchronously(writer.rival_name, body)
            lines.append(f"{run_rival} = {writer.use(forked_in_advance)}({writer.rival_name})")
            arguments.append(f"then={run_rival}")
            comment += " Run process B before A continues."
        return [
            *lines,
            *writer.new_handles(),
            *writer.define_call(),
            *_define_ending(writer, self.ending),
            *writer.comment(comment),
            *writer.invoke(child_ends_within, *arguments),
        ]


ENDINGS = {EXIT: "exits", CLOSE: "closes the handle"}
"""What a child process can do to be rid of a handle, by the name of the call that stands for it."""


def _define_ending(writer: FaultWriter, ending: str) -> list[str]:
    body = writer.after_fork()
    if ending == CLOSE:
        body += writer.calls.close()
    else:
        handle = writer.calls.names.handle(0)
        body = [f"nonlocal {handle}", *body, f"{handle} = None", f"{writer.use(run_exit_handlers)}()"]
    return writer.define_synchronously(writer.calls.names.variable("child"), body or ["pass"])


@dataclass(frozen=True)
class ForkedDuringCall:
    """A second thread forks while the call is paused, and the rivals run in the child process."""

    at: FunctionReturn

    def render(self, writer: FaultWriter) -> list[str]:
        writer.name_actors("process")
        return [
            *_on_shared_handle(writer, writer.after_fork()),
            *writer.comment(f"Pause process A {self.at}. Another of its threads then forks process B."),
            *writer.invoke(copied_within, self.at.number, writer.rival_name, repr(self.at.function)),
        ]


@dataclass(frozen=True)
class RacingWithFork:
    """The rivals run in a child process, concurrently with the call."""

    def render(self, writer: FaultWriter) -> list[str]:
        writer.name_actors("process")
        writer.depends_on_timing = True
        return [
            *_on_shared_handle(writer, writer.after_fork()),
            *writer.comment("Fork process B, and run it concurrently with process A."),
            *writer.invoke(beside_a_copy, writer.rival_name),
        ]


@dataclass(frozen=True)
class CalledInTwoForks:
    """Two child processes run the call on a handle that has been used, and get no response on its connections."""

    def render(self, writer: FaultWriter) -> list[str]:
        (invocation,) = writer.invoke(forks_share_connection)
        return [
            *writer.handles.open([0]),
            *writer.define_synchronously(writer.call_name, [*writer.after_fork(), *writer.call_lines]),
            *writer.comment("Run the call in two child processes. Do both await a response on the same connection?"),
            *writer.calls.expect("False"),
            *writer.calls.show(ACTUAL, invocation, "True"),
        ]


# Tasks that share a handle. See ``fencepost.program.tasks`` for the numbering of moments.


@dataclass(frozen=True)
class TaskOvertaken:
    """The rivals run in a second task while the call is suspended."""

    moments: tuple[int, ...]

    def render(self, writer: FaultWriter) -> list[str]:
        return _in_task(writer, meanwhile, self.moments, f"Run task B {_at_moments(self.moments, 'task A')}.")


@dataclass(frozen=True)
class TaskCancelled:
    """The task of the call is cancelled at each of the moments. Any rivals run just before the first cancellation."""

    moments: tuple[int, ...]
    anyio_scope: bool = False
    """Whether the cancellation goes through an ``anyio.CancelScope`` rather than ``Task.cancel``."""

    def render(self, writer: FaultWriter) -> list[str]:
        options = [ANYIO_SCOPE_OPTION] if self.anyio_scope else []
        if writer.rival_lines:
            comment = f"Run task B and then cancel task A, {_at_moments(self.moments, 'A')}."
        else:
            comment = f"Cancel the task {_at_moments(self.moments, 'the call')}."
        return _in_task(writer, cancelled, self.moments, comment, options)


@dataclass(frozen=True)
class TaskCancelledBeforeResult:
    """The task of the call is cancelled while the response that it is waiting for is held back."""

    moments: tuple[int, ...]

    def render(self, writer: FaultWriter) -> list[str]:
        comment = f"Delay the server's response, and cancel the task {_at_moments(self.moments, 'the call')}."
        return _in_task(writer, cancelled_unanswered, self.moments, comment)


def _at_moments(moments: Sequence[int], subject: str) -> str:
    """Put moments into words: "when the call starts its wait number 1"."""
    events = [f"{'starts' if moment % 2 else 'finishes'} its wait number {(moment + 1) // 2}" for moment in moments]
    return f"when {subject} {', and again when it '.join(events)}"


def _in_task(
    writer: FaultWriter, tool: Tool, moments: Sequence[int], comment: str, options: Sequence[str] = ()
) -> list[str]:
    if writer.rival_lines:
        writer.name_actors("task")
        options = [f"other={writer.rival_name}", *options]
    (invocation,) = writer.invoke(tool, *moments, *options)
    return [*_on_shared_handle(writer), *writer.comment(comment), f"await {invocation}"]


IN_CHILD_PROCESSES = (Killed, Scheduled, CalledInFork, ForkedDuringCall, ForkEndsDuringCall, RacingWithFork)
"""The faults whose calls can return in a child process, which must then send their tickets to the main one."""

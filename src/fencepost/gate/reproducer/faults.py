"""Writes the lines of a reproducer that make a call with a fault. Each built-in fault has a function here."""

from collections.abc import Sequence
from functools import singledispatch
from signal import Signals
from typing import Protocol, runtime_checkable

from fencepost.gate.reproducer.calls import ANYIO_SCOPE_OPTION
from fencepost.gate.reproducer.expectation import ACTUAL
from fencepost.gate.reproducer.fault_writer import FaultWriter, Tool, with_own_handle
from fencepost.gate.reproducer.in_turns import EXPLANATION, call_of_in_turns, turn_argument, watchers_for
from fencepost.gate.reproducer.lines import indented, suppressing_errors
from fencepost.gate.violations.faults import (
    ENDINGS,
    BriefWriteLock,
    CalledInFork,
    CalledInTwoForks,
    Fault,
    ForkedDuringCall,
    ForkEnds,
    ForkEndsDuringCall,
    Interrupted,
    Killed,
    KilledAt,
    KilledAtEffect,
    RacingWithFork,
    ReadLockHeld,
    RequestLost,
    ResponseLost,
    Scheduled,
    TaskCancelled,
    TaskCancelledBeforeResult,
    TaskOvertaken,
    ThreadPreempted,
    ThreadsRacing,
    Turn,
    WriteLockHeld,
)
from fencepost.model.base import CLOSE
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


@runtime_checkable
class CustomFault(Protocol):
    """A fault that writes its own lines, so that a new technique needs no change to this package."""

    def render(self, writer: FaultWriter, /) -> list[str]:
        """Return the lines of a reproducer that make the call with this fault."""


def render_fault(fault: Fault, writer: FaultWriter) -> list[str]:
    """Return the lines of a reproducer that make the call with a fault."""
    if isinstance(fault, CustomFault):
        return fault.render(writer)
    return _render_built_in(fault, writer)


@singledispatch
def _render_built_in(fault: Fault, _writer: FaultWriter) -> list[str]:
    raise TypeError(f"the fault {type(fault).__name__} needs a render() method")


# Crashes and signals


@_render_built_in.register
def _killed(fault: Killed, writer: FaultWriter) -> list[str]:
    tool = writer.storage_tool("killed")
    if fault.statement is None:
        announcement = writer.calls.announce(f"{writer.function}() returned")
        return [*_define_victim(writer, "as soon as the call has returned", announcement), *writer.invoke(tool)]
    return [*_define_victim(writer, _before(fault.statement)), *writer.invoke(tool, fault.statement)]


@_render_built_in.register
def _killed_at(_fault: KilledAt, writer: FaultWriter) -> list[str]:
    """Return the call alone. It is a turn that kills its process."""
    return writer.call_lines


@_render_built_in.register
def _killed_at_effect(fault: KilledAtEffect, writer: FaultWriter) -> list[str]:
    when = f"just {'after' if fault.is_after else 'before'} its effect number {fault.number}"
    return [*_define_victim(writer, when), *writer.invoke(killed_at_effect, fault.number, f"after={fault.is_after}")]


def _define_victim(writer: FaultWriter, when: str, epilogue: Sequence[str] = ()) -> list[str]:
    """Define the function of a child process that opens a handle and makes the call, and say when it is killed."""
    body = [*writer.opening_for_program(), *writer.call_lines, *epilogue]  # a local handle would be closed on return
    return [
        *writer.no_handles(),  # the child process must not inherit an open handle
        *writer.handles.declare(client=0),
        *writer.define_synchronously(writer.call_name, body),
        *writer.comment(f"Run the call in a child process, and kill that process {when}."),
    ]


@_render_built_in.register
def _interrupted(fault: Interrupted, writer: FaultWriter) -> list[str]:
    arguments = [fault.at.number, repr(fault.at.function)]
    if fault.signal != Signals.SIGINT:
        arguments.append(f"signal.{fault.signal.name}")
    signal_name = "SIGINT (Ctrl-C)" if fault.signal == Signals.SIGINT else fault.signal.name
    return [
        *writer.new_handles(),
        *writer.define_call(),
        *writer.comment(f"Deliver {signal_name} {fault.at}."),
        *writer.invoke(interrupted, *arguments),
    ]


def _before(statement: int) -> str:
    return f"before its storage access number {statement}"


# Other clients


@_render_built_in.register
def _scheduled(fault: Scheduled, writer: FaultWriter) -> list[str]:
    point_names = {turn.point_name for turn in fault.turns}
    handles = writer.no_handles()
    names, definitions = writer.define_processes(marks_each_call=CALL in point_names)
    turns = [turn_argument(names[turn.actor], turn.point, _comment_on(turn)) for turn in fault.turns]
    watchers = watchers_for(point_names, writer.calls.dialect)
    timeout_s = writer.sleep_s + TURN_TIMEOUT_S if writer.sleep_s else None
    writer.tools += [*watchers, in_turns]
    writer.may_block = False  # the waits must be real
    return [*handles, *definitions, *writer.comment(EXPLANATION), *call_of_in_turns(turns, watchers, timeout_s)]


def _comment_on(turn: Turn) -> str:
    return "it has to wait for a lock before that" if turn.waits else turn.request


@_render_built_in.register
def _read_lock_held(_fault: ReadLockHeld, writer: FaultWriter) -> list[str]:
    handles = writer.new_handles()  # first, since the lock may keep a new handle from opening
    writer.may_block = True
    return [
        *handles,
        "",
        *writer.comment("Run the call while another connection holds a read lock."),
        f"with {writer.use(writer.storage_tool('while_read'))}(address={writer.calls.address}):",
        *indented(writer.call_lines),
    ]


@_render_built_in.register
def _write_lock_held(fault: WriteLockHeld, writer: FaultWriter) -> list[str]:
    writer.may_block = True
    handles = writer.no_handles()
    # The tool sees only connections that are opened within the call. Later steps must use the same handle.
    opening = writer.opening_for_program()
    writer.handles.note_opened(client=0)
    tool = writer.storage_tool("while_written")
    return [
        *handles,
        *writer.define_call(opening),
        *writer.comment(f"Run the call. Just {_before(fault.statement)}, {writer.calls.dialect.write_lock}."),
        *writer.invoke_in_current_loop(tool, fault.statement, f"address={writer.calls.address}", prelude=opening),
    ]


@_render_built_in.register
def _brief_write_lock(fault: BriefWriteLock, writer: FaultWriter) -> list[str]:
    handles = [] if fault.creates_storage else writer.no_handles()
    opening = [] if writer.has_failed_to_open else writer.calls.open()
    return [
        *handles,
        *writer.define_call(opening),
        *writer.comment(f"Run the call. Just {_before(fault.statement)}, another connection starts a short write."),
        *writer.invoke_in_current_loop(
            during_write, fault.statement, f"address={writer.calls.address}", prelude=opening
        ),
    ]


# Connections to a server


@_render_built_in.register
def _request_lost(fault: RequestLost, writer: FaultWriter) -> list[str]:
    comment = f"Break the connection before the call's request number {fault.statement} reaches the server."
    return _with_broken_connection(writer, writer.storage_tool("disconnected"), fault.statement, comment)


@_render_built_in.register
def _response_lost(fault: ResponseLost, writer: FaultWriter) -> list[str]:
    comment = f"Let the server execute the call's request number {fault.statement}, but lose the response."
    return _with_broken_connection(writer, writer.storage_tool("unanswered"), fault.statement, comment)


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


@_render_built_in.register
def _thread_preempted(fault: ThreadPreempted, writer: FaultWriter) -> list[str]:
    writer.name_actors("thread")
    arguments = [fault.at.number, writer.rival_name, repr(fault.at.function)]
    comment = f"Pause thread A {fault.at}, and run thread B."
    if fault.rival_at is not None:
        arguments += [fault.rival_at.number, repr(fault.rival_at.function)]
        comment += f" Pause B {fault.rival_at}, until A has finished."
    return [*_on_shared_handle(writer), *writer.comment(comment), *writer.invoke(in_two_threads, *arguments)]


@_render_built_in.register
def _threads_racing(_fault: ThreadsRacing, writer: FaultWriter) -> list[str]:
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


@_render_built_in.register
def _called_in_fork(_fault: CalledInFork, writer: FaultWriter) -> list[str]:
    return [
        *writer.new_handles(),
        *writer.define_call(writer.after_fork()),
        *writer.comment("Fork, and run the call in the child process, on the handle that it inherits."),
        *writer.invoke(in_a_copy),
    ]


@_render_built_in.register
def _fork_ends(_fault: ForkEnds, writer: FaultWriter) -> list[str]:
    return [
        *writer.new_handles(),
        *_define_ending(writer, writer.function),
        *writer.comment(f"Fork a child process that {ENDINGS[writer.function]}."),
        f"{writer.use(in_a_copy)}({writer.calls.names.variable('child')})",
    ]


@_render_built_in.register
def _fork_ends_during_call(fault: ForkEndsDuringCall, writer: FaultWriter) -> list[str]:
    writer.name_actors("process")
    lines = writer.no_handles()
    arguments = [fault.at.number, repr(fault.at.function), writer.calls.names.variable("child")]
    comment = f"Pause process A {fault.at}. Another of its threads then forks a child that {ENDINGS[fault.ending]}."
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
        *_define_ending(writer, fault.ending),
        *writer.comment(comment),
        *writer.invoke(child_ends_within, *arguments),
    ]


def _define_ending(writer: FaultWriter, ending: str) -> list[str]:
    body = writer.after_fork()
    if ending == CLOSE:
        body += writer.calls.close()
    else:
        handle = writer.calls.names.handle(0)
        body = [f"nonlocal {handle}", *body, f"{handle} = None", f"{writer.use(run_exit_handlers)}()"]
    return writer.define_synchronously(writer.calls.names.variable("child"), body or ["pass"])


@_render_built_in.register
def _forked_during_call(fault: ForkedDuringCall, writer: FaultWriter) -> list[str]:
    writer.name_actors("process")
    return [
        *_on_shared_handle(writer, writer.after_fork()),
        *writer.comment(f"Pause process A {fault.at}. Another of its threads then forks process B."),
        *writer.invoke(copied_within, fault.at.number, writer.rival_name, repr(fault.at.function)),
    ]


@_render_built_in.register
def _racing_with_fork(_fault: RacingWithFork, writer: FaultWriter) -> list[str]:
    writer.name_actors("process")
    writer.depends_on_timing = True
    return [
        *_on_shared_handle(writer, writer.after_fork()),
        *writer.comment("Fork process B, and run it concurrently with process A."),
        *writer.invoke(beside_a_copy, writer.rival_name),
    ]


@_render_built_in.register
def _called_in_two_forks(_fault: CalledInTwoForks, writer: FaultWriter) -> list[str]:
    (invocation,) = writer.invoke(forks_share_connection)
    return [
        *writer.handles.open([0]),
        *writer.define_synchronously(writer.call_name, [*writer.after_fork(), *writer.call_lines]),
        *writer.comment("Run the call in two child processes. Do both await a response on the same connection?"),
        *writer.calls.expect("False"),
        *writer.calls.show(ACTUAL, invocation, "True"),
    ]


# Tasks that share a handle


@_render_built_in.register
def _task_overtaken(fault: TaskOvertaken, writer: FaultWriter) -> list[str]:
    return _in_task(writer, meanwhile, fault.moments, f"Run task B {_at_moments(fault.moments, 'task A')}.")


@_render_built_in.register
def _task_cancelled(fault: TaskCancelled, writer: FaultWriter) -> list[str]:
    options = [ANYIO_SCOPE_OPTION] if fault.anyio_scope else []
    if writer.rival_lines:
        comment = f"Run task B and then cancel task A, {_at_moments(fault.moments, 'A')}."
    else:
        comment = f"Cancel the task {_at_moments(fault.moments, 'the call')}."
    return _in_task(writer, cancelled, fault.moments, comment, options)


@_render_built_in.register
def _task_cancelled_before_result(fault: TaskCancelledBeforeResult, writer: FaultWriter) -> list[str]:
    comment = f"Delay the server's response, and cancel the task {_at_moments(fault.moments, 'the call')}."
    return _in_task(writer, cancelled_unanswered, fault.moments, comment)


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

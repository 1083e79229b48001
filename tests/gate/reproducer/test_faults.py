"""Each fault is rendered as a use of the tool that injects it."""

import pickle
from dataclasses import dataclass, replace
from signal import SIGTERM

import pytest

from fencepost.gate.reproducer.faults import _render_built_in
from fencepost.gate.violations import faults
from fencepost.gate.violations.faults import Turn
from fencepost.gate.violations.timeline import FaultEvent
from fencepost.model.base import Call, Ticket
from fencepost.model.history import Operation
from fencepost.program import network
from fencepost.storage.base import ReproducerTools

CHECK_FILE = """
def open(path):
    return [1, 2]

def size(shop):
    return len(shop)

def claim(shop):
    return 'a', shop.pop()

def ack(shop, t):
    both = [*shop, t]
    shop.clear()
    return both
"""

REDIS = ReproducerTools(tools=network, url="redis://127.0.0.1:1/0")
SIZE = Operation(Call("size"), 2)
THIRD_EXECUTE = faults.FunctionReturn("execute", 3)


@pytest.mark.parametrize(
    ("fault", "rivals", "line"),
    [
        (faults.Killed(2), (), "killed(call_size, 2)"),
        (faults.Killed(None), (), "killed(call_size)"),
        (faults.Interrupted(THIRD_EXECUTE), (), "interrupted(call_size, 3, 'execute')"),
        (faults.Interrupted(THIRD_EXECUTE, SIGTERM), (), "interrupted(call_size, 3, 'execute', signal.SIGTERM)"),
        (faults.Scheduled((Turn(0, "statement 2"), Turn(1, "end"))), (replace(SIZE, client=1),), "in_turns("),
        (faults.ReadLockHeld(), (), "with while_read(address=path):"),
        (faults.WriteLockHeld(2), (), "while_written(call_size, 2, address=path)"),
        (faults.ThreadPreempted(THIRD_EXECUTE), (SIZE,), "in_two_threads(thread_a, 3, thread_b, 'execute')"),
        (
            faults.ThreadPreempted(THIRD_EXECUTE, faults.FunctionReturn("commit", 1)),
            (SIZE,),
            "in_two_threads(thread_a, 3, thread_b, 'execute', 1, 'commit')",
        ),
        (faults.ThreadsRacing(), (SIZE,), "at_once(thread_a, thread_b)"),
        (faults.CalledInFork(), (), "in_a_copy(call_size)"),
        (faults.ForkedDuringCall(THIRD_EXECUTE), (SIZE,), "copied_within(process_a, 3, process_b, 'execute')"),
        (faults.RacingWithFork(), (SIZE,), "beside_a_copy(process_a, process_b)"),
        (faults.TaskOvertaken((2,)), (SIZE,), "await meanwhile(task_a, 2, other=task_b)"),
        (faults.TaskCancelled((2, 3)), (), "await cancelled(call_size, 2, 3)"),
        (faults.TaskCancelled((2,), anyio_scope=True), (), "await cancelled(call_size, 2, scope=anyio.CancelScope)"),
    ],
)
def test_a_fault_survives_pickling_and_uses_a_public_tool(write, fault, rivals, line):
    event = pickle.loads(pickle.dumps(FaultEvent(fault, SIZE, rivals)))  # noqa: S301 - pickled right here
    lines = write(CHECK_FILE, [event]).lines
    tool_name = line.partition("(")[0].split()[-1]
    (public_import,) = (each for each in lines if each.startswith("from fencepost import "))
    assert tool_name in public_import.removeprefix("from fencepost import ").split(", ")
    assert line in map(str.strip, lines)
    compile("\n".join(lines), "reproducer", "exec")


@pytest.mark.parametrize(
    ("fault", "tool_name"),
    [
        (faults.Killed(1), "killed"),
        (faults.WriteLockHeld(1), "without_memory"),
        (faults.RequestLost(1), "disconnected"),
        (faults.ResponseLost(1), "unanswered"),
        (faults.TaskCancelledBeforeResult((1,)), "cancelled_unanswered"),
    ],
)
def test_on_a_server_a_fault_uses_the_tool_for_that_server(write, fault, tool_name):
    draft = write(CHECK_FILE, [FaultEvent(fault, SIZE)], dialect=REDIS)
    assert f"from fencepost.program.network import {tool_name}" in draft.lines


def test_later_steps_use_the_handle_and_the_ticket_of_the_faulted_call(write, output_of):
    claim = Operation(Call("claim", ticket=Ticket(1)), "a")
    ack = Operation(Call("ack", (Ticket(1),)), [1, 2])
    draft = write(CHECK_FILE, [FaultEvent(faults.WriteLockHeld(1), claim), ack])
    assert output_of(draft.lines) == ["claim() returned 'a'", "expected: 0", "actual: [1, 2]"]


def test_what_a_child_process_prints_appears_once_in_a_pipe(write, output_of, monkeypatch):
    monkeypatch.delenv("PYTHONUNBUFFERED", raising=False)
    assert output_of(write(CHECK_FILE, [FaultEvent(faults.CalledInFork(), SIZE)]).lines) == ["expected: 0", "actual: 2"]


def test_each_built_in_fault_can_be_rendered():
    built_in = {cls for cls in faults.Fault.__subclasses__() if cls.__module__ == faults.__name__}
    assert built_in == _render_built_in.registry.keys() - {object}


def repeat(call, times):
    for _ in range(times):
        call()


@dataclass(frozen=True)
class Repeated:
    times: int

    def render(self, writer):
        return [*writer.new_handles(), *writer.define_call(), *writer.invoke(repeat, self.times)]


@dataclass(frozen=True)
class RepeatedInFork(faults.CalledInFork, Repeated):
    """A subclass of a built-in fault, whose ``render`` method must take precedence."""


@pytest.mark.parametrize("fault", [Repeated(3), RepeatedInFork(3)])
def test_a_new_fault_needs_no_change_to_the_writer(write, fault):
    lines = write(CHECK_FILE, [FaultEvent(fault, SIZE)]).lines
    assert f"from {__name__} import repeat" in lines
    start = lines.index("    shop = [1, 2]")
    assert lines[start + 1 : start + 4] == (
        "    def call_size():",
        "        print('actual:  ', len(shop))  # 2",
        "    repeat(call_size, 3)",
    )

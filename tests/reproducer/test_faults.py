"""Each fault renders itself as a use of the tool that injects it."""

import pickle
from dataclasses import dataclass
from signal import SIGTERM

import pytest

from fencepost.model.base import Call, Ticket
from fencepost.model.history import Operation
from fencepost.program import network
from fencepost.reproducer import faults
from fencepost.storage.base import Dialect
from fencepost.timeline import FaultEvent

CHECK_FILE = """
def open(path):
    return [1, 2]

def size(q):
    return len(q)

def claim(q):
    return 'a', q.pop()

def ack(q, t):
    both = [*q, t]
    q.clear()
    return both
"""

REDIS = Dialect("redis://127.0.0.1:6379/0", network, "OOM")
SIZE = Operation(Call("size"), 2)
THIRD_EXECUTE = faults.FunctionReturn("execute", 3)


@pytest.mark.parametrize(
    ("fault", "rivals", "line"),
    [
        (faults.Killed(2), (), "killed(call, 2)"),
        (faults.Killed(None), (), "killed(call)"),
        (faults.Interrupted(THIRD_EXECUTE), (), "interrupted(call, 3, 'execute')"),
        (faults.Interrupted(THIRD_EXECUTE, SIGTERM), (), "interrupted(call, 3, 'execute', signal.SIGTERM)"),
        (faults.Interleaved(2), (SIZE,), "before_statement(call, 2, other)"),
        (faults.BothPaused(2, 4), (SIZE,), "both_halfway(call, 2, other, 4)"),
        (faults.BothPaused(2, None), (SIZE,), "both_halfway(call, 2, other, 0)"),
        (faults.ReadLockHeld(), (), "with while_read():"),
        (faults.WriteLockHeld(2), (), "while_written(call, 2)"),
        (faults.ThreadPreempted(THIRD_EXECUTE), (SIZE,), "in_two_threads(call, 3, other, 'execute')"),
        (
            faults.ThreadPreempted(THIRD_EXECUTE, faults.FunctionReturn("commit", 1)),
            (SIZE,),
            "in_two_threads(call, 3, other, 'execute', 1, 'commit')",
        ),
        (faults.ThreadsRacing(), (SIZE,), "at_once(call, other)"),
        (faults.CalledInFork(), (), "in_a_copy(call)"),
        (faults.ForkedDuringCall(THIRD_EXECUTE), (SIZE,), "copied_within(call, 3, other, 'execute')"),
        (faults.RacingWithFork(), (SIZE,), "beside_a_copy(call, other)"),
        (faults.TaskOvertaken((2,)), (SIZE,), "await meanwhile(call, 2, other=other)"),
        (faults.TaskCancelled((2, 3)), (), "await cancelled(call, 2, 3)"),
        (faults.TaskCancelled((2,), anyio_scope=True), (), "await cancelled(call, 2, scope=anyio.CancelScope)"),
    ],
)
def test_a_fault_survives_pickling_and_uses_a_public_tool(writer_for, fault, rivals, line):
    event = pickle.loads(pickle.dumps(FaultEvent(fault, SIZE, rivals)))  # noqa: S301 - pickled right here
    lines = writer_for(CHECK_FILE).program([event])
    tool_name = line.partition("(")[0].split()[-1]
    assert lines[0] == f"from fencepost import {tool_name}"
    assert line in map(str.strip, lines)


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
def test_on_a_server_a_fault_uses_the_tool_for_that_server(writer_for, fault, tool_name):
    lines = writer_for(CHECK_FILE, REDIS).program([FaultEvent(fault, SIZE)])
    assert lines[0] == f"from fencepost.program.network import {tool_name}"


def test_a_fault_without_effect_on_the_storage_leaves_a_plain_call(writer_for):
    writer = writer_for(CHECK_FILE, REDIS)
    assert writer.program([FaultEvent(faults.ReadLockHeld(), SIZE)]) == writer.program([SIZE])


def test_later_steps_use_the_handle_and_the_ticket_of_the_faulted_call(writer_for, output_of):
    claim = Operation(Call("claim", ticket=Ticket(1)), "a")
    ack = Operation(Call("ack", (Ticket(1),)), [1, 2])
    lines = writer_for(CHECK_FILE).program([FaultEvent(faults.WriteLockHeld(1), claim), ack], prints=True)
    assert output_of(lines) == "[1, 2]\n"


def repeat(call, times):
    for _ in range(times):
        call()


@dataclass(frozen=True)
class Repeated:
    times: int

    def render(self, writer):
        return [*writer.define_call(), *writer.invoke(repeat, self.times)]


def test_a_new_fault_needs_no_change_to_the_writer(writer_for):
    assert writer_for(CHECK_FILE).program([FaultEvent(Repeated(3), SIZE)]) == [
        f"from {__name__} import repeat",
        "q = [1, 2]",
        "def call():",
        "    print(len(q))  # 2",
        "repeat(call, 3)",
    ]

"""If the accesses that race are those of ``open``, the diagnostic says so."""

from types import ModuleType, SimpleNamespace

import pytest

from fencepost.base.call_sites import CallSite
from fencepost.findings.diagnostics import Role
from fencepost.findings.traces import CallTrace, Event, FileAction, FileOperation, Milestone
from fencepost.gate.diagnosis.diagnose import diagnose
from fencepost.gate.runner.simplify import with_fixed_schedule
from fencepost.gate.target.target import Target, Traits
from fencepost.gate.violations.problems import NotLinearizable
from fencepost.gate.violations.violation import FirstOpens, Violation
from fencepost.model.base import Call, Model, Raised
from fencepost.model.history import Operation, overlapping

STAT = FileOperation(FileAction.STAT, "data")
READ = FileOperation(FileAction.READ, "data")
REPLACE = FileOperation(FileAction.RENAME, "new", "data")
FIRST_ADD = (Milestone.OPENING, STAT, REPLACE, Milestone.OPENED, READ, REPLACE)
"""``open`` creates the file if it is missing, and ``add`` then updates it."""


class Counter(Model):
    empty = 0

    def actions(self, _state):
        return [Call("add")]

    def add(self, state):
        return state + 1, state + 1


class Unique(Counter):
    def add(self, state):
        return 1, Raised("Duplicate") if state else 1


def first_add(client, times_ns):
    events = [Event(what, (), time_ns) for what, time_ns in zip(FIRST_ADD, times_ns, strict=True)]
    trace = CallTrace(started_ns=times_ns[0], ended_ns=times_ns[-1] + 1, events=events)
    return Operation(Call("add"), 1, client, trace=trace)


def diagnose_race(operations, model):
    history = tuple(overlapping(operations, start=0))
    module = ModuleType("check_counter")
    module.__file__ = "check_counter.py"
    storage = SimpleNamespace(kind=None)
    target = Target(name="check_counter", module=module, model=model, storage=storage, instruments=None)
    return diagnose(Violation(NotLinearizable(operations), steps=operations, history=history), target)


@pytest.mark.parametrize(
    ("model", "message"),
    [
        (Counter(), "open() overwrites the write of a concurrent add()"),
        (Unique(), "open() checks the file 'data' and then writes, but a concurrent add() changes it in between"),
    ],
    ids=["lost update", "check then act"],
)
def test_a_write_that_open_overwrites_is_not_blamed_on_the_operation(model, message):
    operations = (first_add(0, [1, 2, 20, 21, 22, 23]), first_add(1, [10, 11, 12, 13, 14, 15]))
    diagnostic = diagnose_race(operations, model)

    assert diagnostic.message == message
    assert diagnostic.help.startswith("open() races with other processes")
    assert [entry.text for entry in diagnostic.timeline if entry.actor == 0 and entry.role is not Role.RESULT] == [
        "open()",
        "stat data",
        "rename new to data",
        "add()",
        "read data",
        "rename new to data",
    ]


class Flag(Counter):
    def add(self, _state):
        return 1, 1


def test_a_failed_open_is_not_blamed_on_two_other_calls_that_overlap():
    line_in_open = (CallSite("check_counter.py", 3, "open"),)
    events = [Event(Milestone.OPENING, (), 1), Event(Milestone.RAISED, line_in_open, 30)]
    trace = CallTrace(started_ns=1, ended_ns=31, events=events)
    failed_open = Operation(Call("add"), Raised("FileExistsError"), 2, trace=trace)
    operations = (first_add(0, [2, 3, 4, 5, 6, 23]), first_add(1, [10, 11, 12, 13, 14, 15]), failed_open)

    diagnostic = diagnose_race(operations, Flag())

    assert diagnostic.message == "open() fails if another process opens the storage at the same time"
    assert diagnostic.location.function == "open"


@pytest.mark.parametrize(("error", "is_the_bug"), [("FileExistsError", True), ("Duplicate", False)])
def test_a_reproducer_does_not_take_a_correct_error_for_a_failed_open(error, is_the_bug):
    operations = [Operation(Call("add"), result, client) for client, result in enumerate([1, 1, Raised(error)])]
    target = SimpleNamespace(model=Unique(), traits=Traits(simplifies_findings=False))
    violation = Violation(NotLinearizable(tuple(operations)), steps=operations)
    simpler = with_fixed_schedule(SimpleNamespace(target=target), violation)
    assert (simpler is not None and isinstance(simpler.layout, FirstOpens)) == is_the_bug

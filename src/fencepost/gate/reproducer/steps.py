"""Write the steps of a timeline, and the lines that show its symptom."""

from collections.abc import Sequence
from itertools import takewhile

from fencepost.base.text import counted, shorten
from fencepost.drivers.files.data_files import DATABASE_NAME
from fencepost.findings.traces import Milestone
from fencepost.gate.reproducer.calls import MAX_COMMENT_WIDTH, CallWriter, OutcomeDisplay
from fencepost.gate.reproducer.expectation import ACTUAL, Ending
from fencepost.gate.reproducer.fault_writer import FaultWriter, Sequel, Tool
from fencepost.gate.reproducer.faults import IN_CHILD_PROCESSES, render_fault
from fencepost.gate.reproducer.handles import HandleWriter
from fencepost.gate.reproducer.inliner import Expression, synchronous_call
from fencepost.gate.reproducer.lines import awaits, finally_running
from fencepost.gate.reproducer.symptoms import (
    Symptom,
    Unfinished,
    WrongCall,
    WrongObservation,
    expected_of_last_step,
)
from fencepost.gate.target.async_libraries import uses_anyio
from fencepost.gate.violations.faults import BriefWriteLock, TaskCancelled
from fencepost.gate.violations.problems import WrongEffects
from fencepost.gate.violations.timeline import (
    CancelledCall,
    ClockChanged,
    ClockSet,
    FaultEvent,
    Leak,
    PendingCancellation,
    PowerRestored,
    ProbesBegin,
    Remark,
    TimelineStep,
    operations_in,
)
from fencepost.model.base import RESTART, WAIT, Raised, Ticket
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.program.clocks import set_clock

LEAK_DELAY_S = 0.5  # for a library to finish what its ``close`` started

_LEAKED = {
    Leak.SESSION: "other_sessions({address})",
    Leak.TASK: "asyncio.all_tasks() - {{asyncio.current_task()}}",
    Leak.THREAD: "other_threads()",
}
"""For each kind of leak, an expression for the collection of what has leaked."""

Step = Operation | FaultEvent | Remark | ProbesBegin | ClockChanged | ClockSet


def program_steps(timeline: Sequence[TimelineStep]) -> list[Step]:
    """Return the steps that a program runs. A leak is a symptom, and a pending cancellation is a fault event."""
    steps: list[Step] = []
    for step in timeline:
        if isinstance(step, PendingCancellation):
            fault = TaskCancelled(step.call.cancellation.moments, anyio_scope=uses_anyio())
            steps.append(FaultEvent(fault, Operation(step.call.plain, INDETERMINATE)))
        elif not isinstance(step, Leak | PowerRestored):
            steps.append(step)
    return steps


def has_uninjected_fault(steps: Sequence[Step], symptom: Symptom) -> bool:
    """Return whether the steps only describe a fault: in a remark, or as a plain call that has no result."""
    for index, step in enumerate(steps):
        following = [later for later in steps[index + 1 :] if not isinstance(later, Remark)]
        if isinstance(step, Remark) and not (following and isinstance(following[0], FaultEvent)):
            return True
        is_unfinished_call = isinstance(symptom, Unfinished) and not following
        if _lacks_result(step) and not is_unfinished_call:
            return True
    return False


def sleep_s(steps: Sequence[Step]) -> float:
    """Return how long the program for these steps sleeps."""
    waits = [operation.call for operation in operations_in(steps) if operation.call.function == WAIT]
    return sum(float(call.arguments[0]) for call in waits)


def _lacks_result(step: Step) -> bool:
    return isinstance(step, Operation) and step.result is INDETERMINATE and not isinstance(step.call, CancelledCall)


class StepWriter:
    """Writes the body of one program. ``file_name`` is what the program calls the file that ``open`` receives."""

    def __init__(
        self, calls: CallWriter, handles: HandleWriter, symptom: Symptom, file_name: str, *, is_past_fault: bool = False
    ) -> None:
        self.tools: list[Tool] = []
        self.may_block = False
        self.depends_on_timing = False
        self._calls = calls
        self._handles = handles
        self._symptom = symptom
        self._file_name = file_name
        self._is_past_fault = is_past_fault

    def steps(self, steps: Sequence[Step]) -> list[str]:
        """Return the lines for all steps, up to the point where every handle can be closed."""
        lines: list[str] = []
        remarks: list[str] = []
        for index, step in enumerate(steps):
            is_last = index == len(steps) - 1
            self._calls.undoes_recovery = _uses_old_handles(step, steps[:index])
            match step:
                case Remark(text):
                    remarks.append(self._comment(text))
                    continue
                case ProbesBegin():
                    lines += ["", "# Read the final state on a new handle.", *self._handles.close_all()]
                case ClockChanged() | ClockSet():
                    lines += self._clock(step)
                case FaultEvent():
                    if is_last:
                        lines += ["", *self._expectation()]
                    lines += [*self._fault(step, _sequel(steps[index + 1 :]), remarks, is_last=is_last), ""]
                case Operation(call) if call == RESTART:
                    lines += ["", "# Restart.", *self._handles.close_all(), *self._handles.open([0])]
                    lines += self._handles.close_all()
                case Operation():
                    lines += self._plain_step(step, remarks, is_last=is_last)
            remarks = []
        self._calls.undoes_recovery = False
        lines += remarks
        if not operations_in(steps):
            lines[:0] = self._handles.open([0])
        return [*lines, *self._closing(steps, lines)]

    def operation(self, operation: Operation, *, is_last: bool = False) -> list[str]:
        """Return the lines for a call without a fault, on a handle that is open, or for the ``open`` that ended it."""
        is_wrong = is_last and isinstance(self._symptom, WrongCall)
        display = OutcomeDisplay(prints=self._is_past_fault or is_last, is_wrong=is_wrong, propagates=is_wrong)
        if not _fails_to_open(operation, is_last=is_last):
            lines = self._calls.call(operation.call, operation.result, operation.client, display)
        elif isinstance(operation.result, Raised):
            lines = self._calls.failed_open(operation.result, operation.client, display)
        else:  # it hangs, or exits the process
            lines = self._calls.open(operation.client)
        lines = self._calls.as_client(operation.client, lines)
        if is_wrong and operation.stopped_in_open:
            return [*self._calls.expect("no exception"), *lines]
        return [*self._expectation(), *lines] if is_last else lines

    def observation(self) -> list[str]:
        """Return the lines that show a symptom after the last step, if any. They must run outside an event loop."""
        symptom = self._symptom
        if isinstance(symptom, WrongEffects):
            return [
                *self._calls.expect(f"{counted(symptom.expected_count, 'call')} of {symptom.pattern}"),
                *self._calls.show(ACTUAL, f"times_called({symptom.pattern!r})", str(symptom.actual_count)),
            ]
        if not isinstance(symptom, WrongObservation):
            return []
        observe = self._calls.check_file.function("observe")
        call = synchronous_call(observe, [Expression(self._calls.address)])
        if isinstance(symptom.actual, Raised):
            return [*self._calls.expect(symptom.expected), *self._calls.fail(call, symptom.actual)]
        return [
            *self._calls.expect(symptom.expected),
            *self._calls.show(ACTUAL, call, symptom.actual, result_of=observe.name),
        ]

    def _plain_step(self, operation: Operation, remarks: Sequence[str], *, is_last: bool) -> list[str]:
        lines = ["", *remarks] if remarks else []
        self._is_past_fault |= bool(remarks) or isinstance(operation.call, CancelledCall)
        if _fails_to_open(operation, is_last=is_last):
            lines += self._handles.close(operation.client)
        elif operation.call.function != WAIT:
            lines += self._handles.open([operation.client])
        return [*lines, *(self._last_operation(operation) if is_last else self.operation(operation))]

    def _last_operation(self, operation: Operation) -> list[str]:
        lines = self.operation(operation, is_last=True)
        if isinstance(self._symptom, WrongCall) and isinstance(operation.result, Raised) and awaits(self._calls.open()):
            return finally_running(lines, self._handles.close_all())  # or a connection may keep the program running
        return lines

    def _fault(self, event: FaultEvent, sequel: Sequel, remarks: Sequence[str], *, is_last: bool) -> list[str]:
        is_wrong = is_last and isinstance(self._symptom, WrongCall)
        in_children = isinstance(event.fault, IN_CHILD_PROCESSES)
        writer = FaultWriter(
            self._calls,
            self._handles,
            event,
            sequel,
            is_wrong=is_wrong,
            remarks=remarks,
            in_child_processes=in_children,
            shows_failed_open=isinstance(event.fault, BriefWriteLock),
        )
        lines = render_fault(event.fault, writer)
        self.tools += writer.tools
        self.may_block |= writer.may_block
        self.depends_on_timing |= writer.depends_on_timing
        self._is_past_fault = True
        return [*writer.before, *lines, *writer.after]

    def _clock(self, step: ClockChanged | ClockSet) -> list[str]:
        if isinstance(step, ClockChanged):
            return ["", self._comment(step.text)]
        self.tools.append(set_clock)
        arguments = [repr(step.text)]
        if step.zone:
            arguments.append(f"zone={step.zone!r}")
        if step.stamps_files:
            arguments.append("stamp_files=True")
        return [f"{set_clock.__name__}({', '.join(arguments)})"]

    def _expectation(self) -> list[str]:
        """Return the line that precedes the last step, if the symptom is in that step."""
        expected = expected_of_last_step(self._symptom)
        return [] if expected is None else self._calls.expect(expected)

    def _closing(self, steps: Sequence[Step], lines: Sequence[str]) -> list[str]:
        """Close the handles if that matters, and show a symptom that comes with closing them."""
        symptom = self._symptom
        if isinstance(symptom, Leak):
            leaked = _LEAKED[symptom].format(address=self._calls.address)
            return [
                *self._handles.close_all(),
                f"await asyncio.sleep({LEAK_DELAY_S})",
                f"print('still running:', {leaked})",
                *self._calls.expect("False"),
                *self._calls.show(ACTUAL, f"bool({leaked})", "True"),
            ]
        if symptom == Unfinished(Ending.HANGS) and not (steps and _is_pending(steps[-1])):
            # No call hangs, so it is what the check does after the calls: it closes the handles, and opens a new one.
            announcement = [] if operations_in(steps[-1:]) else self._expectation()
            return [*announcement, *self._handles.close_all(), *self._handles.open([0]), *self._handles.close_all()]
        if isinstance(symptom, WrongObservation) and self._calls.recovers_in_open:
            return [*self._handles.close_all(), *self._handles.open([0]), *self._handles.close_all()]
        if isinstance(symptom, WrongObservation) or awaits(lines):
            return self._handles.close_all()
        return []

    def _comment(self, text: str) -> str:
        text = shorten(text.replace(DATABASE_NAME, self._file_name), MAX_COMMENT_WIDTH)
        return f"# {text[:1].upper()}{text[1:]}."


def _fails_to_open(operation: Operation, *, is_last: bool) -> bool:
    """Return whether the outcome of a call is that of ``open``, which a check runs within the first call on a handle.

    A call without a result counts only as the last step. An earlier one was ended by a fault.
    """
    return operation.stopped_in_open and (is_last or isinstance(operation.result, Raised))


def _uses_old_handles(step: Step, earlier: Sequence[Step]) -> bool:
    """Return whether the check has made a step on handles that it took to be open before the earlier calls."""
    if not operations_in(earlier) or ProbesBegin() in earlier:
        return False
    events = step.trace.events if isinstance(step, Operation) and step.trace else ()
    return not any(event.what is Milestone.OPENING for event in events)


def _is_pending(step: Step) -> bool:
    return any(operation.result is INDETERMINATE for operation in operations_in([step]))


def _sequel(steps: Sequence[Step]) -> Sequel:
    on_same_handles = takewhile(lambda step: not isinstance(step, ProbesBegin), steps)
    arguments = [argument for operation in operations_in(steps) for argument in operation.call.arguments]
    return Sequel(
        clients=frozenset(operation.client for operation in operations_in(on_same_handles)),
        tickets=frozenset(argument for argument in arguments if isinstance(argument, Ticket)),
    )

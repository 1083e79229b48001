"""Write the steps of clients that keep their handles: each is a process, and ``in_turns`` runs one call at a time."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from fencepost.gate.reproducer.calls import CallWriter, OutcomeDisplay
from fencepost.gate.reproducer.fault_writer import FaultWriter, Sequel, Tool, in_own_loop_if_needed
from fencepost.gate.reproducer.faults import render_fault
from fencepost.gate.reproducer.handles import HandleWriter
from fencepost.gate.reproducer.in_turns import EXPLANATION, call_of_in_turns, turn_argument, watchers_for
from fencepost.gate.reproducer.lines import define_function, indented, paragraphs
from fencepost.gate.reproducer.names import letter_of
from fencepost.gate.reproducer.steps import Step, sleep_s
from fencepost.gate.reproducer.symptoms import Symptom, WrongCall, expected_of_last_step
from fencepost.gate.violations.faults import Killed, KilledAt, Scheduled
from fencepost.gate.violations.timeline import FaultEvent, ProbesBegin
from fencepost.model.base import RESTART, WAIT
from fencepost.model.clients import KILL
from fencepost.model.history import Operation
from fencepost.program.deadlines import time_standing_still
from fencepost.program.turns import CALL, END, SIGKILL, TURN_TIMEOUT_S, begin_call, in_turns

CALL_TIMEOUT_S = 30  # if no turn waits for a lock, the timeout only has to outlast a call on a busy machine


@dataclass
class _Process:
    letter: str
    name: str
    lines: list[str] = field(default_factory=list)
    calls: int = 0
    """How often ``lines`` has ``begin_call()`` so far."""
    has_handle: bool = False
    is_killed: bool = False


class _OpenHandle(HandleWriter):
    """The handle of the process in which a fault is written. It must stay open, since it may hold the lock."""

    def open(self, clients: object) -> list[str]:  # noqa: ARG002 - there is only one
        return []


class HolderWriter:
    """Writes the body of one program."""

    def __init__(self, calls: CallWriter, symptom: Symptom) -> None:
        self.tools: list[Tool] = [begin_call, in_turns, time_standing_still]
        self._calls = calls
        self._symptom = symptom
        self._processes: dict[int, _Process] = {}
        self._ended: list[_Process] = []
        self._turns: list[str] = []
        self._point_names: set[str] = set()
        self._has_waits = False

    def steps(self, steps: Sequence[Step]) -> list[str]:
        for step in steps:
            is_last = step is steps[-1]
            if isinstance(step, ProbesBegin):
                self._end_processes()
            elif isinstance(step, Operation):
                self._operation(step, is_last=is_last)
            elif isinstance(step, FaultEvent) and isinstance(step.fault, Scheduled):
                self._race(step, step.fault, is_last=is_last)
            elif isinstance(step, FaultEvent):
                self._fault(step, is_last=is_last)

        definitions = [
            in_own_loop_if_needed(define_function(process.name, [*process.lines, "begin_call()  # stay alive"]))
            for process in [*self._ended, *self._processes.values()]
        ]
        sleeps_s = 0 if self._calls.skips_time else sleep_s(steps)
        timeout_s = sleeps_s + (TURN_TIMEOUT_S if self._has_waits else CALL_TIMEOUT_S)
        watchers = watchers_for(self._point_names, self._calls.dialect)
        self.tools += watchers
        return paragraphs(*definitions, [f"# {EXPLANATION}", *call_of_in_turns(self._turns, watchers, timeout_s)])

    def _operation(self, operation: Operation, *, is_last: bool) -> None:
        function = operation.call.function
        if function == KILL:
            self._kill(self._processes[operation.client])
            return
        if operation.call == RESTART:
            self._end_processes()
            self._opened(operation.client)
            self._end_processes()
            return
        process = self._process_of(operation.client) if function == WAIT else self._opened(operation.client)
        display = OutcomeDisplay(
            prints=True, actor=process.letter, is_wrong=is_last and isinstance(self._symptom, WrongCall)
        )
        self._add_call(process, [*self._expectation(is_last=is_last), *self._call_lines(operation, display)])
        self._finish_call(
            process, f"{operation.call.arguments[0]:g} s pass" if function == WAIT else str(operation.call)
        )

    def _fault(self, event: FaultEvent, *, is_last: bool) -> None:
        process = self._opened(event.operation.client)
        if isinstance(event.fault, Killed):  # after the call; within one, it is ``KilledAt``
            self._operation(event.operation, is_last=is_last)
            self._kill(process)
            return
        handle = _OpenHandle(self._calls, is_new_storage=False)
        expectation = self._expectation(is_last=is_last)
        is_wrong = is_last and isinstance(self._symptom, WrongCall)
        writer = FaultWriter(
            self._calls,
            handle,
            event,
            Sequel(frozenset(), frozenset()),
            is_wrong=is_wrong,
            remarks=(),
            in_child_processes=False,
        )
        self._add_call(process, [*expectation, *render_fault(event.fault, writer)])
        self.tools += writer.tools
        if isinstance(event.fault, KilledAt):
            self._pause_in_call(process, event.fault.point, f"a part of {event.operation.call}")
            self._kill(process)
        else:
            self._finish_call(process, str(event.operation.call))

    def _race(self, event: FaultEvent, fault: Scheduled, *, is_last: bool) -> None:
        operations = (event.operation, *event.rivals)
        earlier_calls = {operation.client: self._opened(operation.client).calls for operation in operations}
        for operation in operations:
            process = self._processes[operation.client]
            expectation = self._expectation(is_last=is_last and operation is event.operation)
            lines = self._call_lines(operation, OutcomeDisplay(prints=True, actor=process.letter))
            if operation.client in fault.with_deadline:
                lines = [f"with {time_standing_still.__name__}():  # or a pause uses up its timeout", *indented(lines)]
            self._add_call(process, [*expectation, *lines])
        for turn in fault.turns:
            process = self._processes[turn.actor]
            self._has_waits |= turn.waits
            if turn.point == END:
                self._finish_call(process, "the rest of its call")
            elif turn.point_name == CALL:
                self._add_turn(process, f"{CALL} {earlier_calls[turn.actor] + int(turn.point.split()[-1])}")
            else:
                number = earlier_calls[turn.actor] + turn.call
                self._pause_in_call(process, turn.point_in_call, f"up to {turn.request}", number)

    def _kill(self, process: _Process) -> None:
        self._add_turn(process, SIGKILL)
        process.is_killed = True

    def _end_processes(self) -> None:
        """Close all handles, last opened first. Any later call is made by a new process."""
        for process in reversed(self._processes.values()):
            if process.has_handle and not process.is_killed and (lines := self._calls.close()):
                self._add_call(process, lines)
                self._finish_call(process, "close()")
        self._ended += self._processes.values()
        self._processes = {}

    def _call_lines(self, operation: Operation, display: OutcomeDisplay) -> list[str]:
        return self._calls.call(operation.call, operation.result, operation.client, display)

    def _expectation(self, *, is_last: bool) -> list[str]:
        expected = expected_of_last_step(self._symptom)
        return self._calls.expect(expected) if is_last and expected is not None else []

    def _process_of(self, client: int) -> _Process:
        """The letters follow the order of appearance, as in the timeline. A killed process is replaced."""
        if client in self._processes and self._processes[client].is_killed:
            self._ended.append(self._processes.pop(client))
        if client not in self._processes:
            letter = letter_of(len(self._ended) + len(self._processes))
            self._processes[client] = _Process(letter, self._calls.names.variable(f"process_{letter.lower()}"))
        return self._processes[client]

    def _opened(self, client: int) -> _Process:
        """Open the handle just before its first call, as the check did."""
        process = self._process_of(client)
        if not process.has_handle:
            process.has_handle = True
            self._add_call(process, self._calls.open())
            self._finish_call(process, "open()")
        return process

    def _add_call(self, process: _Process, lines: Sequence[str]) -> None:
        process.calls += 1
        process.lines += [f"begin_call()  # {CALL} {process.calls}", *lines]

    def _finish_call(self, process: _Process, comment: str) -> None:
        self._add_turn(process, f"{CALL} {process.calls + 1}", comment)

    def _pause_in_call(self, process: _Process, point: str, comment: str, call: int = 0) -> None:
        """Pause in the call with this number, or else in the last one."""
        self._point_names.add(point.rpartition(" ")[0])
        self._add_turn(process, f"{CALL} {call or process.calls}, {point}", comment)

    def _add_turn(self, process: _Process, point: str, comment: str = "") -> None:
        self._turns.append(turn_argument(process.name, point, comment))

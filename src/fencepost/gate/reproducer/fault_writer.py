"""The helpers with which the lines for a ``Fault`` are written.

Nearly every fault defines one function for the operation and one for its rivals, and passes them to a *tool*: a
function from ``fencepost.program`` that injects the fault.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from string import ascii_lowercase, ascii_uppercase

from fencepost.gate.reproducer.calls import CallWriter, OutcomeDisplay
from fencepost.gate.reproducer.handles import HandleWriter
from fencepost.gate.reproducer.lines import awaits, define_function, finally_running
from fencepost.gate.violations.faults import Scheduled
from fencepost.gate.violations.timeline import FaultEvent
from fencepost.model.base import WAIT, Call, Raised, Ticket
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.program.turns import begin_call

Tool = Callable[..., object]


@dataclass(frozen=True)
class Sequel:
    """What the steps after a fault need from it."""

    clients: frozenset[int]
    """The clients that run a call before the handles are closed."""
    tickets: frozenset[Ticket]
    """The tickets that are passed to a call."""


class FaultWriter:
    """Helps to write one fault event, and notes what the resulting lines need from the rest of the program.

    ``is_wrong`` says that the outcome of the operation is the wrong one. ``remarks`` are the comments with which the
    technique described the fault. ``in_child_processes`` says that the calls cannot assign the program's variables.
    With ``shows_failed_open``, an ``open`` that the fault has made fail takes the place of the call.
    """

    def __init__(
        self,
        calls: CallWriter,
        handles: HandleWriter,
        event: FaultEvent,
        sequel: Sequel,
        *,
        is_wrong: bool,
        remarks: Sequence[str],
        in_child_processes: bool,
        shows_failed_open: bool = False,
    ) -> None:
        self.calls = calls
        self._sequel = sequel
        self._in_child_processes = in_child_processes
        self._shared_tickets: list[str] = []
        self.before: list[str] = []
        """The lines that prepare the variables of the tickets that later steps need."""
        self.after: list[str] = []
        """The lines that receive these tickets from child processes."""
        self.handles = handles
        self.function = event.operation.call.function
        """The operation that suffers the fault."""
        self.rival_lines: list[str] = []
        """The calls of the rivals, which print their outcomes."""
        self._calls_by_client: dict[int, list[list[str]]] = {event.operation.client: []}
        for rival in event.rivals:
            letter = ascii_uppercase[max(rival.client, 1)]  # a thread or a task shares the client of the call
            display = OutcomeDisplay(prints=True, actor=letter)
            if isinstance(event.fault, Scheduled) and (error := _error_of_open(rival)):
                lines = calls.failed_open(error, rival.client, display)
            else:
                lines = self._call(rival, display)
            self.rival_lines += lines
            self._calls_by_client.setdefault(rival.client, []).append(lines)
        display = OutcomeDisplay(
            prints=True, actor="A" if event.rivals else "", is_wrong=is_wrong, any_error=not (is_wrong or event.rivals)
        )
        error = _error_of_open(event.operation) if shows_failed_open else None
        self.has_failed_to_open = error is not None
        if error is None:
            self.call_lines = self._call(event.operation, display)
        else:
            self.call_lines = calls.failed_open(error, event.operation.client, display)
        """The call that suffers the fault, which prints its outcome if it had one."""
        self._calls_by_client[event.operation.client].append(self.call_lines)
        self.sleep_s = sum(each.call.arguments[0] for each in event.operations if each.call.function == WAIT)
        """How long the calls sleep in all."""
        self.call_name = calls.names.variable(f"call_{self.function}")
        self.rival_name = calls.names.variable("concurrent_calls")
        self.tools: list[Tool] = []
        """The tools that the program must import."""
        self.may_block = bool(event.rivals)
        """Whether a call may have to wait for a lock. A fault that takes a lock itself sets this."""
        self.depends_on_timing = False
        """Whether the program shows the bug only in some runs. A fault that leaves the schedule open sets this."""
        self._event = event
        self._remarks = remarks

    def _call(self, operation: Operation, display: OutcomeDisplay) -> list[str]:
        """Return the lines for a call, which pass its ticket on if a later step needs it."""
        call = operation.call
        if call.ticket is None or call.ticket not in self._sequel.tickets:
            return self.calls.call(call, operation.result, operation.client, display)
        lines = self.calls.call(call, operation.result, operation.client, replace(display, assigns_ticket=True))
        ticket = self.calls.names.ticket(call.ticket)
        self._shared_tickets.append(ticket)
        self.before.append(f"{ticket} = None")
        if not self._in_child_processes:
            return lines
        receiver = self.calls.names.variable(f"{ticket}_receiver")
        sender = self.calls.names.variable(f"{ticket}_sender")
        self.before.append(f"{receiver}, {sender} = multiprocessing.Pipe(duplex=False)")
        self.after.append(f"{ticket} = {receiver}.recv() if {receiver}.poll() else None")
        return [*lines, f"{sender}.send({ticket})"]

    def name_actors(self, kind: str) -> None:
        """Name the two functions after what runs them: ``thread_a`` and ``thread_b`` for "thread"."""
        self.call_name = self.calls.names.variable(f"{kind}_a")
        self.rival_name = self.calls.names.variable(f"{kind}_b")

    def comment(self, text: str) -> list[str]:
        """Explain the next line."""
        return [f"# {text}", *self._remarks]

    # Handles

    def new_handles(self) -> list[str]:
        """Replace the open handles by new ones, for the call and for the steps after it.

        A trial injects its fault into a call on a new handle, so the reproducer must do the same: a used handle may
        send fewer statements, or wait less often.
        """
        return [*self.handles.close_all(), *self.handles.open(sorted({0, *self._sequel.clients}))]

    def no_handles(self) -> list[str]:
        """Leave the storage ready for use, with all handles closed."""
        return [*self.handles.create_storage(), *self.handles.close_all()]

    # Tools

    def storage_tool(self, name: str) -> Tool:
        """Return the tool with this name for the current storage. Each storage has its own module of tools."""
        tool: Tool = getattr(self.calls.dialect.tools, name)
        return tool

    def use(self, tool: Tool) -> str:
        """Add a tool to the imports of the program, and return its name."""
        self.tools.append(tool)
        return tool.__name__

    def invoke(self, tool: Tool, *arguments: object) -> list[str]:
        """Pass the function of the call and these arguments to a tool. Strings are taken as source code."""
        return [f"{self.use(tool)}({self._argument_list(arguments)})"]

    def invoke_in_current_loop(self, tool: Tool, *arguments: object, prelude: Sequence[str] = ()) -> list[str]:
        """Like ``invoke``, but the call may be a coroutine. Pass the same ``prelude`` as to ``define_call``."""
        if not awaits([*prelude, *self.call_lines]):
            return self.invoke(tool, *arguments)
        return [f"await awaited({self.use(tool)}, {self._argument_list(arguments)})"]

    def _argument_list(self, arguments: Sequence[object]) -> str:
        return ", ".join([self.call_name, *map(str, arguments)])

    # The functions that are passed to tools

    def define_call(self, prelude: Sequence[str] = ()) -> list[str]:
        """Define the function that runs ``prelude`` and the operation, on the handles of the program."""
        return self._define(self.call_name, [*prelude, *self.call_lines])

    def define_rivals(self, prelude: Sequence[str] = ()) -> list[str]:
        """Define the function that runs ``prelude`` and the rivals, if there are any."""
        return self._define(self.rival_name, [*prelude, *self.rival_lines]) if self._event.rivals else []

    def define_processes(self, *, marks_each_call: bool) -> tuple[dict[int, str], list[str]]:
        """Define a function for each client, which opens a handle and makes its calls. Also return their names."""
        names = {}
        definitions = []
        for client, calls in sorted(self._calls_by_client.items()):
            names[client] = self.calls.names.variable(f"process_{ascii_lowercase[client]}")
            body = self._process_body(client, calls, marks_each_call=marks_each_call)
            definitions += self.define_synchronously(names[client], body)
        return names, definitions

    def _process_body(self, client: int, calls: Sequence[Sequence[str]], *, marks_each_call: bool) -> list[str]:
        """A rival that has opened its handle within the race has only one call, and ``open`` takes turns, too."""
        mark = f"{self.use(begin_call)}()"
        for rival in self._event.rivals:
            if rival.client == client and rival.trace and rival.trace.began_with_open:
                return [mark, *(calls[0] if rival.stopped_in_open else with_own_handle(self.calls, calls[0], client))]
        body = []
        for index, lines in enumerate(calls):
            if index == 0 or marks_each_call:
                body.append(mark)
            body += lines
        return with_own_handle(self.calls, body, client)

    def define_synchronously(self, name: str, body: Sequence[str]) -> list[str]:
        """Define an ordinary function, even if its body is asynchronous."""
        return in_own_loop_if_needed(self._define(name, body))

    def _define(self, name: str, body: Sequence[str]) -> list[str]:
        return define_function(name, [*(f"nonlocal {ticket}" for ticket in self._shared_tickets), *body])

    # Other lines

    def opening_for_program(self) -> list[str]:
        """Within a function, open the first handle so that it outlives the function."""
        return [f"nonlocal {self.calls.names.handle(0)}", *self.calls.open()]

    def after_fork(self) -> list[str]:
        """Call ``forked``, if the check file defines it, as a child process must before it uses a handle."""
        if not self.calls.check_file.defines("forked"):
            return []
        return self.calls.call(Call("forked"), INDETERMINATE, 0, OutcomeDisplay())


def _error_of_open(operation: Operation) -> Raised | None:
    return operation.result if operation.stopped_in_open and isinstance(operation.result, Raised) else None


def with_own_handle(calls: CallWriter, lines: Sequence[str], client: int) -> list[str]:
    """Surround the lines with the opening and the closing of a handle."""
    opening = calls.open(client)
    if awaits(opening):  # some asynchronous connections keep the program from exiting after an exception
        return [*opening, *finally_running(lines, calls.close(client))]
    return [*opening, *lines, *calls.close(client)]


def in_own_loop_if_needed(definition: Sequence[str]) -> list[str]:
    """Decorate the definition of a coroutine function so that it can be called like an ordinary one."""
    return ["@in_own_loop", *definition] if awaits(definition) else list(definition)

"""Write single calls of a check file, and the opening and closing of its handles."""

import ast
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from fencepost.base.text import shorten
from fencepost.drivers.files.data_files import DATABASE_NAME
from fencepost.gate.reproducer.check_file import CheckFile
from fencepost.gate.reproducer.expectation import ACTUAL, EXPECTED, UNCAUGHT, Outcome, Printed, Thrown
from fencepost.gate.reproducer.inliner import Expression, as_expression, as_statement
from fencepost.gate.reproducer.lines import INDENT, define_function, indented, suppressing_errors
from fencepost.gate.reproducer.literals import ValueWriter, has_secret, is_literal
from fencepost.gate.reproducer.names import Names, letter_of
from fencepost.gate.target.async_libraries import uses_anyio
from fencepost.gate.target.frameworks import uses_django
from fencepost.gate.target.functions import CheckFunction, CloseStyle
from fencepost.gate.violations.timeline import CancelledCall, format_result
from fencepost.model.base import CLOSE, EXIT, LOCKED, RESTART, WAIT, Call, Raised, Ticket
from fencepost.model.conventions import Answer, Conventions
from fencepost.model.generated import Places, masked
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.program.django_connections import django_connection_of
from fencepost.program.recovery import as_if_already_open
from fencepost.program.skipped_time import skip_time
from fencepost.storage.base import ReproducerTools
from fencepost.storage.parts import Part

ANYIO_SCOPE_OPTION = "scope=anyio.CancelScope"
"""The argument that makes the tool ``cancelled`` use a cancel scope of AnyIO instead of ``Task.cancel``."""

_PRINTS_AS_REPR = re.compile(r"None|True|False|-?[\d.]+|[\[({].*", re.DOTALL)
"""Matches the ``repr`` of the usual values whose ``str`` is the same."""

MAX_COMMENT_WIDTH = 200
MAX_PRINTED_EXPRESSION = 40  # a longer one gets a statement of its own, or the formatter would tear the line apart


@dataclass(frozen=True, kw_only=True)
class OutcomeDisplay:
    """How a program shows the outcome of a call."""

    prints: bool = False
    """Whether to print it. An exception is printed in any case."""
    actor: str = ""
    """The letter of the client, if the call is one of several concurrent ones."""
    is_wrong: bool = False
    """Whether this is the wrong outcome, which is labeled as the actual one."""
    propagates: bool = False
    """Whether an exception ends the program with a traceback."""
    any_error: bool = False
    """Whether the type of an exception is irrelevant, because it depends on how the fault is injected."""
    assigns_ticket: bool = False
    """Whether to assign the ticket even if the check saw no result, as when a process is killed after its call."""

    def label(self, function: str, verb: str) -> str:
        if self.is_wrong:
            return ACTUAL
        return f"{self.actor}: {function}() {verb}" if self.actor else f"{function}() {verb}"


class CallWriter:
    """Writes the calls of one program, and records what they print.

    ``is_inferred`` says that the check file has no model. ``close_style`` is how to close a handle if it has no
    ``close`` function. For ``generated_in``, ``recovered_parts`` and ``conventions``, see ``Target``.

    The methods run nothing: each returns the lines of source code that do what its docstring says.
    """

    def __init__(
        self,
        check_file: CheckFile,
        names: Names,
        dialect: ReproducerTools,
        *,
        is_inferred: bool,
        close_style: CloseStyle,
        generated_in: Callable[[str], Places],
        conventions: Conventions,
        recovered_parts: Sequence[Part] = (),
        skips_time: bool = False,
        sets_server_clock: bool = False,
    ) -> None:
        self.check_file = check_file
        self.names = names
        self.dialect = dialect
        self.address = names.variable("URL" if dialect.url else "path")
        """The variable that holds what ``open`` receives."""
        self.values = ValueWriter(check_file.module, check_file.name_of)
        self.outcomes: list[Outcome] = []
        """What the lines so far print or raise, if the code under test behaves as it did in the check."""
        self.recovers_in_open = bool(recovered_parts)
        self.can_undo_recovery = {part.container for part in recovered_parts} == {DATABASE_NAME}
        self.undoes_recovery = False
        """Whether the handles that are opened now stand for ones that were open all along; see ``Restarts``."""
        self._is_inferred = is_inferred
        self._conventions = conventions
        self.skips_time = skips_time
        self.sets_server_clock = sets_server_clock
        self._generated_in = generated_in
        self._close_style = close_style

    def open(self, client: int = 0) -> list[str]:
        """Open the handle of a client."""
        if self.undoes_recovery and self.can_undo_recovery:
            return [f"with {as_if_already_open.__name__}({self.address}):", *indented([self._opening(client)])]
        return [self._opening(client)]

    def _opening(self, client: int) -> str:
        opening = as_expression(self.check_file.function("open"), self._values_for(RESTART, self.address))
        return f"{self.names.handle(client)} = {opening}"

    def failed_open(self, error: Raised, client: int, display: OutcomeDisplay) -> list[str]:
        """Try to open the handle of a client, and print the exception."""
        return self._raising(self._opening(client), error, display.label("open", "raised"), display)

    def close(self, client: int = 0) -> list[str]:
        """Close the handle of a client. There are no lines if it cannot be closed."""
        handle = self.names.handle(client)
        if self.check_file.defines("close"):
            return [as_statement(self.check_file.function("close"), [Expression(handle)])]
        match self._close_style:
            case CloseStyle.NONE:
                return []
            case CloseStyle.COLLECTED:
                return [f"{handle} = None", "gc.collect()  # this closes its connection"]
            case CloseStyle.PLAIN:
                return [f"{handle}.close()"]
            case CloseStyle.AWAITED:
                return [f"await {handle}.close()"]

    def as_client(self, client: int, lines: Sequence[str]) -> list[str]:
        """Run a client's lines in the main thread. Django would give all clients the connection of that thread."""
        if not (client and lines and self.names.has_several_handles and uses_django()):
            return list(lines)
        return [f"with {django_connection_of.__name__}({letter_of(client)!r}):", *indented(lines)]

    def announce(self, text: str) -> list[str]:
        """Print a text, which shows that the program has come this far."""
        self.outcomes.append(Printed(text))
        return [f"print({text!r})"]

    def expect(self, text: str) -> list[str]:
        """Print what the next step should give. The program shows the bug only if it comes this far."""
        self.outcomes.append(Printed(EXPECTED))
        return print_expected(text)

    def show(self, label: str, expression: str, value: str, *, result_of: str = "") -> list[str]:
        """Print an expression. ``value`` is the ``repr`` of what it was in the check.

        If it is the result of a function of the check file, ``result_of`` names that, and ``value`` must be masked.
        """
        self.outcomes.append(Printed(label, value, self._generated_in(result_of) if result_of else ()))
        lines = []
        if len(expression) > MAX_PRINTED_EXPRESSION:
            result = self.names.variable("result")
            lines.append(f"{result} = {expression}")
            expression = result
        return [*lines, print_value(label, expression, value)]

    def fail(self, line: str, error: Raised) -> list[str]:
        """End the program with a line that raises an exception."""
        self.outcomes.append(Thrown(UNCAUGHT, (error.error,)))
        return [with_comment(line, self._describe(error))]

    def call(self, call: Call, result: object, client: int, display: OutcomeDisplay) -> list[str]:
        """Run a call, or one of the special ones: a cancelled call, ``CLOSE``, ``EXIT`` or ``WAIT``."""
        if isinstance(call, CancelledCall) and result is INDETERMINATE:
            return self._cancelled_call(call, client)
        if call.function in (CLOSE, EXIT):
            return self.close(client) if call.function == CLOSE else []  # an exit needs a tool, so its fault writes it
        if call.function == WAIT:
            return [self._wait(*call.arguments)]

        function = self.check_file.function(call.function)
        values = self._values_for(call, self.names.handle(client))
        if result is INDETERMINATE and display.assigns_ticket:
            assignments, _ = self._evaluation(function, values, call.ticket)
            return assignments
        if result is INDETERMINATE:
            return [as_statement(function, values)]
        if isinstance(result, Raised):
            return self._raising(
                as_statement(function, values), result, display.label(call.function, "raised"), display
            )
        return self._returning(call, values, result, display)

    def _returning(self, call: Call, values: Sequence[object], result: object, display: OutcomeDisplay) -> list[str]:
        function = self.check_file.function(call.function)
        label = display.label(call.function, "returned")
        answer = self._conventions.answer_of(call.function)
        if result is None and (function.returns_nothing or answer is Answer.NOTHING) and not display.is_wrong:
            return [as_statement(function, values), *(self.announce(label) if display.prints else [])]

        is_printed = display.prints or display.is_wrong
        if answer not in (Answer.AS_RETURNED, Answer.PLAIN_DATA) and is_printed:
            assignments, expression = self._reduced_answer(function, values, call.ticket, result)
        else:
            assignments, expression = self._evaluation(function, values, call.ticket if result is not None else None)
        if self._is_inferred and isinstance(result, list) and _returns_iterator(function):
            expression = f"list({expression})"  # the check consumed it, too
        value = repr(masked(result, self._generated_in(call.function)))
        if is_printed:
            return [*assignments, *self.show(label, expression, value, result_of=call.function)]
        return [with_comment(assignments[0] if assignments else expression, value)]

    def assign_tickets(self, tickets: Mapping[Ticket, object], *, used_by: Sequence[Operation]) -> list[str]:
        """Define the tickets that these operations need, if the program does not make the calls that returned them."""
        used = {
            argument for operation in used_by for argument in operation.call.arguments if isinstance(argument, Ticket)
        }
        return [
            f"{self.names.ticket(ticket)} = {self.values.expression(value)}"
            for ticket, value in tickets.items()
            if ticket in used
        ]

    def _evaluation(
        self, function: CheckFunction, values: Sequence[object], ticket: Ticket | None
    ) -> tuple[list[str], str]:
        """Return the line that assigns the ticket, if there is one, and an expression for the result."""
        expression = as_expression(function, values)
        if ticket is None:
            return [], expression
        ticket_name = self.names.ticket(ticket)
        if self._is_inferred:  # without a model, the ticket stands for the whole return value
            return [f"{ticket_name} = {expression}"], ticket_name
        result = self.names.variable("result")
        return [f"{result}, {ticket_name} = {expression}"], result

    def _reduced_answer(
        self, function: CheckFunction, values: Sequence[object], ticket: Ticket | None, result: object
    ) -> tuple[list[str], str]:
        """Like ``_evaluation``, for a result that the check has reduced. The lines also work if there is no ticket."""
        expression = as_expression(function, values)
        if ticket is None:
            return [], expression if result is None else f"bool({expression})"
        job = self.names.variable("result")
        return [f"{job}, {self.names.ticket(ticket)} = ({expression}) or (None, None)"], job

    def _wait(self, seconds: float) -> str:
        if not self.skips_time:
            return f"time.sleep({seconds})"
        return f"{skip_time.__name__}({seconds:g}{', on_server=True' if self.sets_server_clock else ''})"

    def _raising(self, line: str, error: Raised, label: str, display: OutcomeDisplay) -> list[str]:
        if display.propagates:
            return self.fail(line, error)
        self.outcomes.append(Thrown(label, () if display.any_error else (error.error,)))
        base_class = "BaseException" if error.error == "CancelledError" else "Exception"
        variable = self.names.variable("error")
        return [
            "try:",
            *indented([with_comment(line, self._describe(error))]),
            f"except {base_class} as {variable}:",
            f"{INDENT}print({label!r}, repr({variable}))",
            "else:",  # or the call would print nothing once the bug is fixed
            f"{INDENT}print({label + ' no exception'!r})",
        ]

    def _cancelled_call(self, call: CancelledCall, client: int) -> list[str]:
        name = self.names.variable(f"cancelled_{call.function}")
        task = define_function(name, suppressing_errors(self.call(call.plain, INDETERMINATE, client, OutcomeDisplay())))
        arguments = [name, *map(str, call.cancellation.moments)]
        if uses_anyio():
            arguments.append(ANYIO_SCOPE_OPTION)
        return [*task, f"await cancelled({', '.join(arguments)})"]

    def _values_for(self, call: Call, first: str) -> list[object]:
        """Return the arguments of a function, the first of which is a variable."""
        function = self.check_file.function(call.function)
        _, *others = function.completed([first, *call.arguments], self._conventions.chosen_values(call))
        return [Expression(first), *map(self._argument, others)]

    def _argument(self, value: object) -> object:
        """Return a value whose ``repr`` is source code for this argument."""
        if isinstance(value, Ticket):
            return Expression(self.names.ticket(value))
        if is_literal(value) and not has_secret(value):
            return value
        return Expression(self.values.expression(value))

    def _describe(self, error: Raised) -> str:
        return f"fails: {self.dialect.busy_error}" if error == LOCKED else format_result(error)


def print_expected(text: str) -> list[str]:
    """Print what the next step should give."""
    return [f"print({EXPECTED + ' ' + shorten(text, MAX_COMMENT_WIDTH)!r})"]


def print_value(label: str, expression: str, value: str) -> str:
    """Print the ``repr`` of an expression, which was ``value`` in the check."""
    if not _PRINTS_AS_REPR.fullmatch(value):
        expression = f"repr({expression})"
    return with_comment(f"print({label!r}, {expression})", value)


def with_comment(line: str, comment: str) -> str:
    return f"{line}  # {shorten(comment, MAX_COMMENT_WIDTH)}"


def _returns_iterator(function: CheckFunction) -> bool:
    """Return whether the source shows that the function returns a generator or a cursor, whose ``repr`` is useless."""
    match function.definition and function.definition.body[-1]:
        case ast.Return(value=ast.GeneratorExp() | ast.Call(func=ast.Attribute(attr="execute"))):
            return True
    return function.is_generator

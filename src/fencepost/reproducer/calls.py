"""Write single calls of a check file, and the opening and closing of its handles."""

from collections.abc import Iterable, Sequence
from types import ModuleType

from fencepost.model.base import CLOSE, LOCKED, WAIT, Call, Raised, Ticket
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.reproducer.dependencies import needed_from_check_file
from fencepost.reproducer.inliner import Expression, call_expression, inline
from fencepost.reproducer.lines import COMMENT_SEPARATOR, awaits, define_function, indented, suppressing_errors
from fencepost.reproducer.literals import ValueWriter, is_literal
from fencepost.storage.base import Dialect
from fencepost.target.async_libraries import uses_anyio
from fencepost.target.functions import CloseStyle, function_of
from fencepost.timeline import CancelledCall, format_result

ANYIO_SCOPE_OPTION = "scope=anyio.CancelScope"
"""The argument that makes the tool ``cancelled`` use a cancel scope of AnyIO instead of ``Task.cancel``."""


def handle_name(client: int) -> str:
    """Return the variable that holds this client's handle: ``q``, ``q2``, ``q3`` and so on."""
    return "q" if client == 0 else f"q{client + 1}"


class CallWriter:
    """Writes the calls of one check file on one storage.

    ``is_inferred`` says that the check file has no model. ``close_style`` is how to close a handle if it has no
    ``close`` function.

    The methods run nothing: each returns the lines of source code that do what its docstring says.
    """

    def __init__(self, module: ModuleType, dialect: Dialect, *, is_inferred: bool, close_style: CloseStyle) -> None:
        self.module = module
        self.dialect = dialect
        self._is_inferred = is_inferred
        self._close_style = close_style
        self._values = ValueWriter(module)

    def dependencies(self, lines: Iterable[str]) -> list[str]:
        """Return the imports and definitions that lines from this writer need."""
        return needed_from_check_file(self.module, lines, self._values.imports)

    # Handles

    def open(self, client: int = 0) -> list[str]:
        """Open the handle of a client."""
        return inline(function_of(self.module, "open"), [self.dialect.address], assign_to=handle_name(client))

    def close(self, client: int = 0) -> list[str]:
        """Close the handle of a client. There are no lines if it cannot be closed."""
        handle = handle_name(client)
        if hasattr(self.module, "close"):
            return inline(function_of(self.module, "close"), [Expression(handle)])
        match self._close_style:
            case CloseStyle.NONE:
                return []
            case CloseStyle.PLAIN:
                return [f"{handle}.close()"]
            case CloseStyle.AWAITED:
                return [f"await {handle}.close()"]

    def discard(self) -> list[str]:
        """Close the first handle if it is asynchronous, because it could keep the program from exiting.

        A synchronous handle is left to the garbage collector, which keeps the program short.
        """
        return self.close() if awaits(self.open()) else []

    def reopen(self) -> list[str]:
        """Replace the first handle by a new one.

        A trial injects its fault into a call on a new handle, so the reproducer must do the same: a used handle may
        send fewer statements, or wait less often.
        """
        return [*self.discard(), *self.open()]

    def closing_afterwards(self, opening: Sequence[str], body: Sequence[str], clients: Iterable[int]) -> list[str]:
        """Join the lines that open handles and the lines that use them.

        If the lines are asynchronous, also close the handles, since some connections keep the program from exiting.
        """
        closing = [line for client in clients for line in self.close(client)]
        if body and closing and awaits([*opening, *body]):
            return [*opening, "try:", *indented(body), "finally:", *indented(closing)]
        return [*opening, *body]

    def function_with_own_handle(
        self, name: str, body: Sequence[str], client: int, declarations: Sequence[str] = ()
    ) -> list[str]:
        """Define an ordinary function that opens the client's handle and runs the body, even if that is asynchronous.

        ``declarations`` become the first lines of the function.
        """
        lines = [*declarations, *self.closing_afterwards(self.open(client), body, [client])]
        definition = define_function(name, lines)
        return ["@in_own_loop", *definition] if awaits(lines) else definition

    # Calls

    def step(self, operation: Operation, *, is_last: bool, client: int | None = None) -> list[str]:
        """Like ``call``, but suppress the error that the operation raises, unless this is the last step.

        ``client`` overrides the client of the operation.
        """
        if client is None:
            client = operation.client
        lines = self.call(operation.call, operation.result, client, is_last=is_last)
        if isinstance(operation.result, Raised) and not is_last:
            return suppressing_errors(lines)
        return lines

    def call(self, call: Call, result: object, client: int = 0, *, is_last: bool = False) -> list[str]:
        """Make a call, or one of the special ones: a cancelled call, ``CLOSE`` or ``WAIT``.

        ``is_last`` says that the program ends with this call, so that its last line will be wrapped in ``print``.
        """
        if isinstance(call, CancelledCall) and result is INDETERMINATE:
            return self._cancelled_call(call, client)
        if call.function == CLOSE:
            return self.close(client)
        if call.function == WAIT:
            return [f"time.sleep({call.arguments[0]})"]
        return self._ordinary_call(call, result, client, is_last=is_last)

    def _ordinary_call(self, call: Call, result: object, client: int, *, is_last: bool) -> list[str]:
        """Inline a function of the check file, and give its result in a comment unless it never returns one."""
        function = function_of(self.module, call.function)
        values = [Expression(handle_name(client)), *map(self._argument, call.arguments)]
        if result is None and function.returns_nothing:
            if is_last:  # do not inline it: printing the last line of its body could show a value other than None
                return [f"{call_expression(function, values)}{COMMENT_SEPARATOR}None"]
            return inline(function, values)

        if call.ticket is None or result is None:
            lines = inline(function, values)
        elif self._is_inferred:  # without a model, the ticket stands for the whole return value
            lines = inline(function, values, assign_to=repr(call.ticket))
        else:
            lines = inline(function, values, ticket=call.ticket)
        lines[-1] += COMMENT_SEPARATOR + self._comment(call, result)
        return lines

    def _cancelled_call(self, call: CancelledCall, client: int) -> list[str]:
        task = define_function("task", suppressing_errors(self.call(call.plain, INDETERMINATE, client)))
        arguments = [str(moment) for moment in call.cancellation.moments]
        if uses_anyio():
            arguments.append(ANYIO_SCOPE_OPTION)
        return [*task, f"await cancelled(task, {', '.join(arguments)})"]

    def _argument(self, value: object) -> object:
        """Return a value whose ``repr`` is source code for this argument."""
        if isinstance(value, Ticket):
            return Expression(repr(value))
        if is_literal(value):
            return value
        return Expression(self._values.expression(value))

    def _comment(self, call: Call, result: object) -> str:
        if result == LOCKED:
            result = Raised(self.dialect.busy_error)
        text = format_result(result)
        # The line of a call with a ticket usually assigns the ticket, and does not evaluate to the result: hence "got".
        return text if call.ticket is None else f"got {text}"

"""The building blocks from which a ``Fault`` renders itself.

Nearly every fault defines the operation as a function ``call``, its rivals as a function ``other``, and passes both to
a *tool*: a function from ``fencepost.program`` that injects the fault.
"""

from collections.abc import Callable, Collection, Sequence

from fencepost.model.base import Call, Raised, Ticket
from fencepost.model.history import Operation
from fencepost.reproducer.calls import CallWriter, handle_name
from fencepost.reproducer.lines import awaits, define_function, printing_errors, printing_result, suppressing_errors
from fencepost.timeline import FaultEvent

Tool = Callable[..., object]

SHARE_FIRST_HANDLE = f"global {handle_name(0)}"
"""Lets a function replace the first handle for the rest of the program."""


class FaultWriter:
    """Helps to write one fault event, and notes what the resulting lines need from the rest of the program.

    ``is_last`` says that the program ends with the outcome of this event. ``used_tickets`` are the tickets that other
    steps pass to their calls.
    """

    def __init__(
        self, calls: CallWriter, event: FaultEvent, *, is_last: bool, used_tickets: Collection[Ticket] = ()
    ) -> None:
        self.calls = calls
        self.is_last = is_last
        self.rival_lines = [line for rival in event.rivals for line in self._rival(rival)]
        """The calls of the rivals, which print their results."""
        self.call_lines = calls.call(event.operation.call, event.operation.result, event.operation.client)
        """The call that suffers the fault."""
        self.tools: list[Tool] = []
        """The tools that the program must import."""
        self.may_block = bool(event.rivals)
        """Whether a call may have to wait for a lock. A fault that takes a lock itself sets this."""
        self._event = event
        # A ticket is assigned within ``call`` or ``other``, so declare it global if another step uses it.
        tickets = [operation.call.ticket for operation in event.operations]
        self._declarations = [f"global {ticket!r}" for ticket in tickets if ticket in used_tickets]

    def _rival(self, rival: Operation) -> list[str]:
        lines = printing_result(self.calls.call(rival.call, rival.result, rival.client))
        if isinstance(rival.result, Raised):
            return printing_errors(lines)  # the error must not propagate into the call that is paused
        return lines

    @property
    def must_suppress_error(self) -> bool:
        """Whether the operation raises an error although more steps follow it."""
        return isinstance(self._event.operation.result, Raised) and not self.is_last

    # Tools

    def storage_tool(self, name: str) -> Tool:
        """Return the tool with this name for the current storage. Each storage has its own module of tools."""
        tool: Tool = getattr(self.calls.dialect.tools, name)
        return tool

    def has_storage_tool(self, name: str) -> bool:
        """Return whether the current storage has this tool. If not, the fault has no effect on that storage."""
        return getattr(self.calls.dialect.tools, name, None) is not None

    def use(self, tool: Tool) -> str:
        """Add a tool to the imports of the program, and return its name."""
        self.tools.append(tool)
        return tool.__name__

    def invoke(self, tool: Tool, *arguments: object) -> list[str]:
        """Write ``tool(call, *arguments)``. Strings are taken as source code."""
        return self._continuing(f"{self.use(tool)}({_argument_list(arguments)})")

    def invoke_in_current_loop(self, tool: Tool, statement: int, prelude: Sequence[str] = ()) -> list[str]:
        """Write ``tool(call, statement)``, or its awaited form if ``call`` is a coroutine function.

        Pass the same ``prelude`` as to ``define_call``.
        """
        if not awaits([*prelude, *self.call_lines]):
            return self.invoke(tool, statement)
        return self._continuing(f"await awaited({self.use(tool)}, {_argument_list([statement])})")

    def _continuing(self, line: str) -> list[str]:
        return suppressing_errors([line]) if self.must_suppress_error else [line]

    # The functions that are passed to tools

    def define(self, name: str, body: Sequence[str]) -> list[str]:
        """Define a function that uses the handles of the program. An empty body defines nothing."""
        return define_function(name, [*self._declarations, *body]) if body else []

    def define_with_own_handle(self, name: str, body: Sequence[str], client: int) -> list[str]:
        """Define an ordinary function that opens a handle, for the tools that see only new connections."""
        return self.calls.function_with_own_handle(name, body, client, self._declarations)

    def define_call(self, prelude: Sequence[str] = ()) -> list[str]:
        """Define ``call``, which runs ``prelude`` and the operation, and may print the result.

        The result is printed if this is the last step, or if there are rivals.
        """
        body = [*prelude, *self.call_lines]
        if self.is_last or self._event.rivals:
            body = printing_result(body)
        return self.define("call", body)

    def define_other(self, prelude: Sequence[str] = ()) -> list[str]:
        """Define ``other``, which runs ``prelude`` and the rivals."""
        return self.define("other", [*prelude, *self.rival_lines])

    # Other lines

    def after_fork(self) -> list[str]:
        """Call ``forked``, if the check file defines it, as a child process must before it uses a handle."""
        if not hasattr(self.calls.module, "forked"):
            return []
        return self.calls.call(Call("forked"), None)

    def without_fault(self) -> list[str]:
        """Write the operation as an ordinary step."""
        return self.calls.step(self._event.operation, is_last=self.is_last)


def _argument_list(arguments: Sequence[object]) -> str:
    return ", ".join(["call", *map(str, arguments)])

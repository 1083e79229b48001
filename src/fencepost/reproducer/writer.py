"""Assemble the steps of a timeline into a whole program."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field
from types import ModuleType

from fencepost import public_tools
from fencepost.model.base import Ticket
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.notices import post_internal_error
from fencepost.program.effects import stub_effects
from fencepost.program.event_loops import awaited, in_own_loop
from fencepost.program.tasks import cancelled
from fencepost.program.threads import at_once
from fencepost.reproducer.calls import CallWriter
from fencepost.reproducer.fault_writer import SHARE_FIRST_HANDLE, FaultWriter, Tool
from fencepost.reproducer.faults import TaskCancelled
from fencepost.reproducer.lines import COMMENT_SEPARATOR, awaits, define_function, parse, printing_result
from fencepost.storage.base import Dialect
from fencepost.target.async_libraries import uses_anyio
from fencepost.target.functions import CloseStyle
from fencepost.target.syntax import names_in
from fencepost.text import shorten
from fencepost.timeline import (
    Annotation,
    FaultEvent,
    Leak,
    PendingCancellation,
    ProbesBegin,
    TimelineStep,
    format_result,
    operations_in,
)

NO_CLIENT = -1
"""Takes the place of the client in ``ReproducerWriter.lanes``, for a step that makes no call."""

MAX_REMARK_WIDTH = 100

VERSION_NAMES = ("old", "new")
"""For clients 0 and 1, the variable that holds the interpreter with that client's version of the library."""

_COMMON_TOOLS = (stub_effects, in_own_loop, awaited, cancelled)
"""The tools that a program may use even if no fault registers them with ``FaultWriter.use``."""

_POSTGRES_LOCK_TIMEOUT = (
    "psycopg.connect({!r}, autocommit=True).execute('ALTER DATABASE queue SET lock_timeout = 1000')"
)
"""By default, PostgreSQL waits forever for a lock. A check limits that wait, so its reproducer must, too."""

_OTHER_SESSIONS = (
    "SELECT state, query FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()"
)
_LEAK_EVIDENCE = {
    Leak.SESSION: f"psycopg.connect('postgresql:///queue').execute({_OTHER_SESSIONS!r}).fetchall()",
    Leak.TASK: "*asyncio.all_tasks() - {asyncio.current_task()}",
    Leak.THREAD: "*threading.enumerate()",
}
"""The arguments of the ``print`` call that shows each kind of leak."""


@dataclass
class _Fragment:
    """Lines of a program, and what they need from the rest of it."""

    lines: list[str] = field(default_factory=list)
    tools: list[Tool] = field(default_factory=list)
    may_block: bool = False

    def extend(self, other: "_Fragment") -> None:
        self.lines += other.lines
        self.tools += other.tools
        self.may_block = self.may_block or other.may_block


class ReproducerWriter:
    """Writes reproducers for one check file on one storage.

    ``is_inferred`` says that the file has no model of its own. ``close_style`` matters only if it does not define
    ``close``. Use the writer in a process that has imported the code under test.
    """

    def __init__(self, module: ModuleType, dialect: Dialect, *, is_inferred: bool, close_style: CloseStyle) -> None:
        self._dialect = dialect
        self._has_effects = bool(getattr(module, "EFFECTS", None))
        self._calls = CallWriter(module, dialect, is_inferred=is_inferred, close_style=close_style)

    def program(
        self, steps: Iterable[TimelineStep], *, clients: int = 1, epilogue: Sequence[str] = (), prints: bool = False
    ) -> list[str]:
        """Return a program that opens a handle for each client, and then runs the steps.

        ``clients`` is the minimum number of handles. The lines of ``epilogue`` end the program, and may call functions
        of the check file. With ``prints``, the program prints the result of its last line.

        If writing fails, this reports an internal error and returns the steps as comments, so that no finding is lost.
        """
        steps = list(steps)
        try:
            return self._program(steps, clients, epilogue, prints=prints)
        except Exception as error:  # noqa: BLE001 - the writer evaluates code from the check file
            post_internal_error(error, "while writing a reproducer")
            comments = [f"# {text}" for _, text in self.lanes(steps)]
            return ["# Fencepost could not write a reproducer. The steps were:", *comments]

    def program_for_first_opens(self, one: Operation, other: Operation) -> list[str]:
        """Return a program in which two threads open a new storage at the same time, and each makes one call."""
        call_body = self._calls.call(one.call._replace(ticket=None), one.result)
        other_body = self._calls.call(other.call._replace(ticket=None), other.result)
        lines = [
            *self._calls.function_with_own_handle("other", other_body, client=0),
            *self._calls.function_with_own_handle("call", call_body, client=0),
            "at_once(call, other)  # it needs luck",
        ]
        return self._with_dependencies(lines, [at_once])

    def program_for_versions(
        self,
        versions: Sequence[str],
        steps: Iterable[TimelineStep],
        *,
        epilogue: Sequence[str] = (),
        prints: bool = False,
    ) -> list[str]:
        """Return a program in which each client is a separate interpreter with its own version of the library.

        ``versions`` has the directory with the packages of each client. Steps other than operations are left out.
        ``epilogue`` and ``prints`` are as for ``program``.
        """
        operations = [step for step in steps if isinstance(step, Operation)]
        calls = []
        lines_by_client: dict[int, list[str]] = {}
        for number, operation in enumerate(operations, start=1):
            is_last = number == len(operations) and not epilogue
            # Within its own interpreter, each client has the first handle.
            lines = printing_result(self._calls.step(operation, is_last=is_last, client=0))
            lines_by_client.setdefault(operation.client, []).extend(lines)
            calls += _run_in(VERSION_NAMES[operation.client], lines)

        startup = []
        for client, lines in sorted(lines_by_client.items()):
            startup.append(f"{VERSION_NAMES[client]} = python({versions[client]!r})")
            startup += _run_in(VERSION_NAMES[client], self._interpreter_setup(lines))

        if prints:
            epilogue = printing_result(epilogue)
        return ["from fencepost import python", *self._calls.dependencies(epilogue), *startup, *calls, *epilogue]

    def describe(self, step: TimelineStep) -> str:
        """Return the step in one line. For an operation, that is its last use of the library, with the result."""
        try:
            return self._step(step, is_last=True).lines[-1].strip()
        except Exception as error:  # noqa: BLE001 - a finding must not be lost because it cannot be printed
            post_internal_error(error, "while writing a call")
            if isinstance(step, Annotation):
                return step.text
            operation = operations_in([_expand(step)])[-1]
            return f"{operation.call}{COMMENT_SEPARATOR}{format_result(operation.result)}"

    def lanes(self, steps: Iterable[TimelineStep]) -> list[tuple[int, str]]:
        """Return ``(client, description)`` for each operation, and ``(NO_CLIENT, text)`` for each annotation."""
        rows = []
        for step in steps:
            if isinstance(step, Annotation):
                rows.append((NO_CLIENT, step.text))
            else:
                rows += [(operation.client, self.describe(operation)) for operation in operations_in([_expand(step)])]
        return rows

    def _program(
        self, steps: Sequence[TimelineStep], clients: int, epilogue: Sequence[str], *, prints: bool
    ) -> list[str]:
        for operation in operations_in(steps):
            clients = max(clients, operation.client + 1)
        opening = [line for client in range(clients) for line in self._calls.open(client)]
        body = self._body(steps, ends_program=not epilogue)
        lines = [*opening, *self._dialect.setup_lines, *body.lines]
        if prints and not epilogue:
            lines = printing_result(lines)
        if awaits(lines):
            main = self._calls.closing_afterwards(opening, lines[len(opening) :], range(clients))
            lines = _run_in_event_loop([*main, *_show_leak(steps)])

        if prints:
            epilogue = printing_result(epilogue)
        lines += epilogue
        if body.may_block and self._dialect.address.startswith("postgres"):
            lines.insert(0, _POSTGRES_LOCK_TIMEOUT.format(self._dialect.address))
        return self._with_dependencies(lines, body.tools)

    def _body(self, steps: Sequence[TimelineStep], *, ends_program: bool) -> _Fragment:
        """Write all steps, for a program that has just opened its handles."""
        reopening = self._calls.reopen()
        used_tickets = _tickets_used(steps)
        body = _Fragment()
        for number, step in enumerate(steps, start=1):
            fragment = self._step(step, is_last=ends_program and number == len(steps), used_tickets=used_tickets)
            if number == 1 and fragment.lines[: len(reopening)] == reopening:  # the handle is still new
                del fragment.lines[: len(reopening)]
            if isinstance(step, ProbesBegin) and awaits(reopening):  # a cancelled call may have broken the handle
                body.lines += reopening
            body.extend(fragment)
        return body

    def _step(self, step: TimelineStep, *, is_last: bool, used_tickets: Collection[Ticket] = ()) -> _Fragment:
        step = _expand(step)
        if isinstance(step, Operation):
            return _Fragment(self._calls.step(step, is_last=is_last))
        if isinstance(step, FaultEvent):
            writer = FaultWriter(self._calls, step, is_last=is_last, used_tickets=used_tickets)
            lines = step.fault.render(writer)
            return _Fragment(lines, writer.tools, writer.may_block)
        return _Fragment([f"# {shorten(step.text, MAX_REMARK_WIDTH)}"])

    def _with_dependencies(self, lines: list[str], tools: Iterable[Tool]) -> list[str]:
        """Put the stubs of effects, the definitions from the check file and the imports in front of the lines."""
        if self._has_effects:
            lines = ["stub_effects(EFFECTS)", *lines]
        used_names = names_in(parse(lines))
        used_tools = [tool for tool in (*tools, *_COMMON_TOOLS) if tool.__name__ in used_names]
        unique_imports = dict.fromkeys(_import_statement(tool) for tool in used_tools)
        return [*unique_imports, *self._calls.dependencies(lines), *lines]

    def _interpreter_setup(self, calls: Sequence[str]) -> list[str]:
        """Return what a separate interpreter must run before it can make these calls."""
        setup = []
        if self._has_effects:
            # Not a "from" import: ``standalone`` would move that out of the string, into the outer program.
            setup = ["import fencepost.program.effects", "fencepost.program.effects.stub_effects(EFFECTS)"]
        setup += self._calls.open()
        return [*self._calls.dependencies([*setup, *calls]), *setup]


def _expand(step: TimelineStep) -> Operation | FaultEvent | Annotation:
    """Replace a pending cancellation by the fault event that it stands for."""
    if not isinstance(step, PendingCancellation):
        return step
    fault = TaskCancelled(step.call.cancellation.moments, anyio_scope=uses_anyio())
    return FaultEvent(fault, Operation(step.call.plain, INDETERMINATE))


def _tickets_used(steps: Iterable[TimelineStep]) -> set[Ticket]:
    """Return the tickets that are passed as arguments. Operations within fault events are not considered."""
    tickets = set()
    for step in steps:
        if isinstance(step, Operation):
            tickets |= {argument for argument in step.call.arguments if isinstance(argument, Ticket)}
    return tickets


def _show_leak(steps: Sequence[TimelineStep]) -> list[str]:
    """If the timeline ends with a leak, return lines that wait briefly and then print what is still running."""
    if steps and isinstance(steps[-1], Leak):
        return ["await asyncio.sleep(0.5)", f"print({_LEAK_EVIDENCE[steps[-1]]})"]
    return []


def _run_in_event_loop(lines: Iterable[str]) -> list[str]:
    """Move the lines into a coroutine ``main``, and run that."""
    body = []
    for line in lines:
        if line.strip() == SHARE_FIRST_HANDLE:  # the handle is about to become a local variable of main
            body.append(line.replace("global", "nonlocal"))
        else:
            body.append(line)
    return [*define_function("main", body), "asyncio.run(main())"]


def _run_in(interpreter: str, lines: Iterable[str]) -> list[str]:
    """Pass the lines to a separate interpreter, as a triple-quoted string."""
    escaped = [line.replace("\\", r"\\").replace('"""', r"\"\"\"") for line in lines]
    return [f'{interpreter}("""', *escaped, '""")']


def _import_statement(tool: Tool) -> str:
    """Import a tool by its public name if it has one, and otherwise from its module."""
    is_public = getattr(public_tools, tool.__name__, None) is tool
    module = "fencepost" if is_public else tool.__module__
    return f"from {module} import {tool.__name__}"

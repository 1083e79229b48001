"""Assemble the steps of a timeline into a whole program."""

import inspect
import os
import sys
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path

from fencepost import public_tools
from fencepost.guard.addresses import ServerKind
from fencepost.model.base import LOCKED, Raised
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.notices import post_internal_error
from fencepost.program.data_files import DATABASE_NAME
from fencepost.program.django_connections import django_connection_of
from fencepost.program.effect_log import show_effects, times_called
from fencepost.program.effects import stub_effects
from fencepost.program.event_loops import awaited, in_own_loop
from fencepost.program.forks import in_a_copy
from fencepost.program.network import cancelled_unanswered
from fencepost.program.power_loss import integrity_check
from fencepost.program.sqlalchemy_engines import warm_up_engines
from fencepost.program.tasks import cancelled
from fencepost.program.threads import at_once, other_threads
from fencepost.program.versions import python
from fencepost.reproducer.calls import CallWriter, Display
from fencepost.reproducer.check_file import INERT_PACKAGES, CheckFile
from fencepost.reproducer.draft import Draft
from fencepost.reproducer.expectation import ACTUAL, UNCAUGHT, Ending, Expectation, Thrown
from fencepost.reproducer.fault_writer import Tool, in_own_loop_if_needed, with_own_handle
from fencepost.reproducer.handles import Handles
from fencepost.reproducer.holders import HolderWriter
from fencepost.reproducer.imports import packages_of, sorted_imports
from fencepost.reproducer.inliner import Expression, synchronous_call
from fencepost.reproducer.lines import (
    ENTER_TEMPORARY_DIRECTORY,
    awaits,
    define_function,
    escaped_for_triple_quotes,
    indented,
    paragraphs,
    parse,
)
from fencepost.reproducer.listing import write_listing
from fencepost.reproducer.names import Names
from fencepost.reproducer.power_loss import POWER_LOSS_TOOLS, restoring_lines
from fencepost.reproducer.steps import Step, StepWriter, has_uninjected_fault, program_steps, sleep_s
from fencepost.reproducer.symptoms import (
    PROGRAM_FINISHES,
    FailedIntegrityCheck,
    FailedOpen,
    Invisible,
    Symptom,
    Unfinished,
    WrongCall,
    WrongObservation,
    symptom_of,
)
from fencepost.target.setup import takes_address
from fencepost.target.syntax import names_in
from fencepost.target.target import Target
from fencepost.text import one_line
from fencepost.timeline import FaultEvent, PowerRestored, TimelineStep, format_result, operations_in
from fencepost.violations import AcrossVersions, FirstOpens, Listing, LockHolders, OpenOnly, Violation

VERSION_NAMES = ("old", "new")
"""For clients 0 and 1, the variable that holds the interpreter with that client's version of the library."""

_COMMON_TOOLS = (
    show_effects,
    stub_effects,
    in_a_copy,
    django_connection_of,
    warm_up_engines,
    times_called,
    in_own_loop,
    awaited,
    cancelled,
    cancelled_unanswered,
    at_once,
    other_threads,
    python,
)
"""The tools that are not specific to a storage, and that a program may use without ``FaultWriter.use``."""


def write_reproducer(violation: Violation, target: Target, *, is_new_storage: bool = False) -> Draft:
    """Return the reproducer of a violation. Call this in a process that has imported the code under test.

    ``is_new_storage`` says that the first call also had to create the storage.

    If writing fails, this reports an internal error and returns the calls as comments, so that no finding is lost.
    """
    try:
        return _write(violation, target, is_new_storage=is_new_storage)
    except Exception as error:  # noqa: BLE001 - the writer evaluates code from the check file
        post_internal_error(error, "while writing a reproducer")
        comments = [one_line(f"# {operation.call}") for operation in violation.operations]
        return Draft(lines=("# The calls were:", *comments), obstacle="it is incomplete because of an internal error")


def _write(violation: Violation, target: Target, *, is_new_storage: bool) -> Draft:
    steps = program_steps(violation.steps)
    symptom = symptom_of(violation, has_observe=target.defines("observe"))
    for index, step in enumerate(violation.steps):
        if isinstance(step, PowerRestored):
            program = _Program(target, symptom, several_handles=False)
            return program.after_power_loss(violation.steps[:index], step, violation.steps[index + 1 :])
    match violation.layout:
        case None:
            several_clients = any(operation.client for operation in operations_in(steps))
            program = _Program(target, symptom, several_handles=several_clients and not target.options.single_client)
            return program.in_one_process(steps, is_new_storage=is_new_storage)
        case AcrossVersions(versions):
            # Within its own interpreter, each client has the only handle.
            return _Program(target, symptom, several_handles=False).across_versions(steps, versions)
        case OpenOnly(clients):
            return _Program(target, symptom, several_handles=clients > 1).opening(clients)
        case FirstOpens(first, second):
            return _Program(target, symptom, several_handles=True).racing_first_opens(first, second)
        case LockHolders():
            return _Program(target, symptom, several_handles=False).in_several_processes(steps)
        case Listing() as listing:
            return replace(write_listing(listing), import_roots=_import_roots(target))


class _Program:
    """Writes one reproducer. Call one of the public methods, once."""

    def __init__(self, target: Target, symptom: Symptom, *, several_handles: bool) -> None:
        self._target = target
        self._symptom = symptom
        self._dialect = target.storage.dialect()
        self._tools: list[Tool] = [*_COMMON_TOOLS, *_tools_in(vars(self._dialect.tools).values())]
        tool_names = {*public_tools.__all__, *(tool.__name__ for tool in self._tools)}
        self._check_file = CheckFile(target.module, target.model.operations, tool_names)
        self._names = Names(self._check_file, several_handles=several_handles)
        self._names.handle(0)  # the handle has the first choice of a name
        self._calls = CallWriter(
            self._check_file, self._names, self._dialect, is_inferred=target.is_inferred, close_style=target.close_style
        )
        self._file_name = f"{self._check_file.subject}.db"
        self._setup = target.setup

    # The layouts

    def in_one_process(self, steps: Sequence[Step], *, is_new_storage: bool) -> Draft:
        """Run all calls in this process, or in its forks."""
        handles = Handles(self._calls, is_new_storage=is_new_storage)
        writer = StepWriter(self._calls, handles, self._symptom, self._file_name)
        body = []
        if self._dialect.after_open:
            body += [*handles.create_storage(), *self._use_on_address(self._dialect.after_open)]
        body += writer.steps(steps)
        self._tools += writer.tools
        may_block = writer.may_block or any(operation.result == LOCKED for operation in operations_in(steps))
        preparation = self._use_on_address(self._dialect.before_waits) if may_block else []
        preparation += self._preparation_for(writer.tools)
        lines = self._module(preparation, body, writer.observation())
        return self._draft(lines, steps, depends_on_timing=writer.depends_on_timing)

    def after_power_loss(
        self, earlier: Sequence[TimelineStep], restored: PowerRestored, later: Sequence[TimelineStep]
    ) -> Draft:
        """Restore the files that a power loss has left, and open them."""
        self._file_name = DATABASE_NAME  # the names and the contents of the files may derive from it
        self._setup = None  # the files include what it has stored
        self._tools += POWER_LOSS_TOOLS
        preparation = ["", *restoring_lines(operations_in(earlier), restored)]
        probes = operations_in(later)
        preparation += self._calls.assign_tickets(restored.tickets, used_by=probes)
        handles = Handles(self._calls, is_new_storage=True)
        writer = StepWriter(self._calls, handles, self._symptom, self._file_name, is_past_fault=True)
        match self._symptom:
            case FailedOpen(error):
                (opening,) = self._calls.open()
                body = [*self._calls.expect("no exception"), *self._calls.fail(opening, error)]
            case FailedIntegrityCheck(message):
                check = f"{integrity_check.__name__}({self._calls.address})"
                body = [*handles.open([0]), *handles.close_all(), *self._calls.expect("'ok'")]
                body += self._calls.show(ACTUAL, check, repr(message))
            case Unfinished() if not probes:
                body = [*self._calls.expect(PROGRAM_FINISHES), *handles.open([0]), *handles.close_all()]
            case _:
                body = writer.steps(probes)
        draft = self._draft(self._module(preparation, body, writer.observation()), probes)
        return replace(draft, restores_files=True)

    def in_several_processes(self, steps: Sequence[Step]) -> Draft:
        """Let each client be a process, which keeps its handle until the end."""
        writer = HolderWriter(self._calls, self._symptom)
        body = writer.steps(steps)
        self._tools += writer.tools
        return self._draft(self._module(self._preparation_for(writer.tools), body), steps)

    def opening(self, clients: int) -> Draft:
        """Only open handles."""
        *body, last = [line for client in range(clients) for line in self._calls.open(client)]
        if isinstance(self._symptom, FailedOpen):
            body += [*self._calls.expect("no exception"), *self._calls.fail(last, self._symptom.error)]
            return self._draft(self._module([], body))
        return self._draft(self._module([], [*self._calls.expect(PROGRAM_FINISHES), *body, last]))

    def racing_first_opens(self, first: Operation, second: Operation) -> Draft:
        """Let two threads open a new storage concurrently, and run one call each. The ``first`` call raised."""
        names = [self._names.variable("process_a"), self._names.variable("process_b")]
        body = []
        for client, operation in enumerate((first, second)):
            call = self._calls.call(operation.call, INDETERMINATE, client, Display())
            body += in_own_loop_if_needed(define_function(names[client], with_own_handle(self._calls, call, client)))
        body += [
            *self._calls.expect("no exception"),
            f"# Both open the new storage concurrently, and one {one_line(format_result(first.result))}",
            f"at_once({', '.join(names)})",
        ]
        if isinstance(first.result, Raised):
            self._calls.outcomes.append(Thrown(UNCAUGHT, (first.result.error,)))
        return self._draft(self._module([], body), depends_on_timing=True)

    def across_versions(self, steps: Sequence[Step], versions: Sequence[str]) -> Draft:
        """Let each client be a separate interpreter, with the packages in its directory of ``versions``."""
        writer = StepWriter(self._calls, Handles(self._calls, is_new_storage=False), self._symptom, self._file_name)
        operations = [step for step in steps if isinstance(step, Operation)]
        interpreters = [self._names.variable(name) for name in VERSION_NAMES]
        calls = []
        lines_by_client: dict[int, list[str]] = {}
        for index, operation in enumerate(operations):
            lines = writer.operation(operation, is_last=index == len(operations) - 1)
            lines_by_client.setdefault(operation.client, []).extend(lines)
            calls += _run_in(interpreters[operation.client], lines)

        startup = []
        for client, lines in sorted(lines_by_client.items()):
            directory = versions[client] and str(Path(self._target.module.__file__ or "").parent / versions[client])
            startup.append(f"{interpreters[client]} = python({directory!r})")
            startup += _run_in(interpreters[client], self._interpreter_setup(lines))
        observation = writer.observation()
        # Each interpreter repeats the setup. This process needs it only if it also uses the code under test.
        with_setup = bool(observation or self._has_effects or self._setup)
        return self._draft(self._module([], paragraphs(startup, calls), observation, with_setup=with_setup), operations)

    def _interpreter_setup(self, calls: Sequence[str]) -> list[str]:
        """Return what a separate interpreter must run before these calls."""
        setup = [self._assign_address()]
        if self._has_effects:
            setup += ["from fencepost.program.effect_log import show_effects", "show_effects(EFFECTS)"]
        setup += self._calls.open()
        dependencies = self._check_file.dependencies([*setup, *calls], self._calls.values.imports)
        return [*sorted_imports(dependencies.imports), *dependencies.definitions, *setup]

    # The frame around the steps

    @property
    def _has_effects(self) -> bool:
        return bool(getattr(self._target.module, "EFFECTS", None))

    def _assign_address(self) -> str:
        value = repr(self._dialect.url) if self._dialect.url else f"os.path.abspath({self._file_name!r})"
        return f"{self._calls.address} = {value}"

    def _call_of_setup(self) -> list[str]:
        """Run the function with ``@fencepost.setup`` as the check did: in a fork, and without counting its effects."""
        if self._setup is None:
            return []
        function = self._check_file.function(self._setup.name)
        call = synchronous_call(function, [Expression(self._calls.address)] if takes_address(function) else [])
        comment = "# Set up the storage in another process, so that no connection stays open."
        if not self._has_effects:
            is_plain_call = call == f"{function.name}()"
            return [comment, f"in_a_copy({function.name})" if is_plain_call else f"in_a_copy(lambda: {call})"]
        name = self._names.variable("set_up")
        return [*define_function(name, ["stub_effects(EFFECTS)", call]), comment, f"in_a_copy({name})"]

    def _use_on_address(self, tool: Tool | None) -> list[str]:
        return [f"{tool.__name__}({self._calls.address})"] if tool else []

    def _preparation_for(self, tools: Sequence[Tool]) -> list[str]:
        before_faults = self._dialect.before_faults
        if before_faults and any(tool.__module__ == before_faults.__module__ for tool in tools):
            has_engines = self._target.storage.kind is ServerKind.POSTGRES and "sqlalchemy" in sys.modules
            warm_up = self._use_on_address(warm_up_engines) if has_engines else []
            return [*warm_up, *self._use_on_address(before_faults)]
        return []

    def _module(
        self, preparation: Sequence[str], body: Sequence[str], epilogue: Sequence[str] = (), *, with_setup: bool = True
    ) -> list[str]:
        """Return the whole program. Only the body may be asynchronous."""
        start = ["show_effects(EFFECTS)"] if self._has_effects else []
        start.append(ENTER_TEMPORARY_DIRECTORY)
        if not self._dialect.url:
            start.append(self._assign_address())
        preparation = [*self._call_of_setup(), *preparation]

        coroutine = []
        if awaits(body):
            name = self._names.variable("scenario")
            parameter = "" if self._dialect.url else self._calls.address
            coroutine = define_function(name, body, parameter)
            body = [f"asyncio.run({name}({parameter}))"]
        header, redirection = self._header([*coroutine, *start, *preparation, *body, *epilogue], with_setup=with_setup)
        main = self._names.variable("main")
        main_body = paragraphs([*start, *redirection, *preparation], body, epilogue)
        guard = ["if __name__ == '__main__':", *indented([f"{main}()"])]
        return paragraphs(header, coroutine, define_function(main, main_body), guard)

    def _header(self, code: Sequence[str], *, with_setup: bool) -> tuple[list[str], list[str]]:
        """Return the imports and definitions that the code needs, and any lines that must run after all of them."""
        constants = [self._assign_address()] if self._dialect.url else []
        redirection = [line.format(url=self._calls.address) for line in self._dialect.environment_lines]
        used_names = names_in(parse(code))
        tool_imports = [_import_statement(tool) for tool in self._tools if tool.__name__ in used_names]
        extra_imports = [*tool_imports, *self._calls.values.imports]
        needed = self._check_file.dependencies([*redirection, *code], extra_imports, with_setup=with_setup)

        # The code under test may read the environment as it is imported, so that must be redirected first.
        early = [each for each in needed.imports if not redirection or packages_of(each) <= INERT_PACKAGES]
        late = [each for each in needed.imports if each not in early]
        header = paragraphs(sorted_imports(early), [*constants, *redirection], sorted_imports(late), needed.definitions)
        if redirection and (late or self._check_file.has_setup):
            return header, ["# Set these again, in case an import has loaded a .env file.", *redirection]
        return header, []

    def _draft(self, lines: Sequence[str], steps: Sequence[Step] = (), *, depends_on_timing: bool = False) -> Draft:
        symptom = self._symptom
        obstacle = ""
        if isinstance(symptom, Invisible):
            obstacle = symptom.reason
        elif has_uninjected_fault(steps, symptom):
            obstacle = "it cannot repeat the fault or the timing, which a comment describes"
        expectation = Expectation(
            tuple(self._calls.outcomes),
            symptom.ending if isinstance(symptom, Unfinished) else Ending.FINISHES,
            symptom.correct_values if isinstance(symptom, WrongCall | WrongObservation) else (),
        )
        if expectation.is_empty and not obstacle:
            obstacle = "it has no outcome that could be compared with the finding"
        return Draft(
            lines=tuple(lines),
            expectation=None if obstacle else expectation,
            obstacle=obstacle,
            url=self._dialect.url,
            file_name="" if self._dialect.url else self._file_name,
            server_instructions=self._dialect.server_instructions,
            has_fault=any(isinstance(step, FaultEvent) for step in steps),
            depends_on_timing=depends_on_timing,
            sleep_s=sleep_s(steps),
            import_roots=_import_roots(self._target),
        )


def _run_in(interpreter: str, lines: Iterable[str]) -> list[str]:
    """Pass the lines to a separate interpreter, as a triple-quoted string."""
    escaped = map(escaped_for_triple_quotes, lines)
    return [f'{interpreter}("""', *indented(escaped), '""")']


def _tools_in(values: Iterable[object]) -> list[Tool]:
    return [value for value in values if inspect.isfunction(value) and value.__module__.startswith("fencepost.")]


def _import_statement(tool: Tool) -> str:
    """Import a tool by its public name if it has one, and otherwise from its module."""
    is_public = getattr(public_tools, tool.__name__, None) is tool
    module = "fencepost" if is_public else tool.__module__
    return f"from {module} import {tool.__name__}"


def _import_roots(target: Target) -> frozenset[str]:
    """Return the directories that hold the top-level modules of this process, except for the check file."""
    roots = set()
    for name, module in list(sys.modules.items()):
        if "." not in name and module is not target.module:
            attributes = getattr(module, "__dict__", {})  # not ``getattr`` of each, which a lazy module would act on
            locations = attributes.get("__path__") or [attributes.get("__file__")]
            roots |= {os.path.dirname(location) for location in locations if isinstance(location, str)}
    return frozenset(roots)

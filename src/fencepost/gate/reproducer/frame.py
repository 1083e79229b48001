"""The frame around the steps of a reproducer: its imports, its setup and its ``main`` function."""

import inspect
import os
import sys
from collections.abc import Iterable, Sequence

from fencepost.gate.reproducer import public_tools
from fencepost.gate.reproducer.calls import CallWriter
from fencepost.gate.reproducer.check_file import INERT_PACKAGES, CheckFile
from fencepost.gate.reproducer.draft import Draft
from fencepost.gate.reproducer.expectation import Ending, Expectation
from fencepost.gate.reproducer.fault_writer import Tool
from fencepost.gate.reproducer.imports import packages_of, sorted_imports
from fencepost.gate.reproducer.inliner import Expression, synchronous_call
from fencepost.gate.reproducer.lines import (
    ENTER_TEMPORARY_DIRECTORY,
    awaits,
    define_function,
    indented,
    paragraphs,
    parse,
)
from fencepost.gate.reproducer.names import Names
from fencepost.gate.reproducer.steps import Step, has_uninjected_fault, sleep_s
from fencepost.gate.reproducer.symptoms import (
    Invisible,
    Symptom,
    Unfinished,
    WrongCall,
    WrongObservation,
)
from fencepost.gate.target.setup import takes_address
from fencepost.gate.target.syntax import names_in
from fencepost.gate.target.target import Target
from fencepost.gate.violations.timeline import FaultEvent
from fencepost.program.django_connections import django_connection_of
from fencepost.program.effect_log import show_effects, times_called
from fencepost.program.effects import stub_effects
from fencepost.program.event_loops import awaited, in_own_loop
from fencepost.program.forks import in_a_copy
from fencepost.program.network import cancelled_unanswered
from fencepost.program.recovery import as_if_already_open
from fencepost.program.skipped_time import SERVER_CLOCK_VARIABLE, control_time, skip_time
from fencepost.program.sqlalchemy_engines import warm_up_engines
from fencepost.program.tasks import cancelled
from fencepost.program.threads import at_once, other_threads
from fencepost.program.versions import python
from fencepost.storage.guard.addresses import ServerKind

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
    as_if_already_open,
    control_time,
    skip_time,
)
"""The tools that are not specific to a storage, and that a program may use without ``FaultWriter.use``."""

CLOCK_INSTRUCTIONS = (
    "",
    "To skip the waits, let libfaketime read that server's time from a file, with",
    "FAKETIME_TIMESTAMP_FILE and FAKETIME_NO_CACHE=1. Write +0 into the file, and name",
    f"it in {SERVER_CLOCK_VARIABLE}.",
)
SKIP_TO_MIDNIGHT = f"{skip_time.__name__}(-time.time() % 86_400)  # the check has begun at midnight"


class Frame:
    """Completes one reproducer. Write its steps with ``calls``, add their ``tools``, and then call ``module``.

    With ``repeats_times``, each call is made at the same time of day as in the check, which implies ``skips_time``.
    """

    def __init__(
        self,
        target: Target,
        symptom: Symptom,
        *,
        several_handles: bool,
        skips_time: bool = False,
        repeats_times: bool = False,
    ) -> None:
        skips_time |= target.conventions.has_long_waits or repeats_times
        self._starts_at_midnight = repeats_times and not target.storage.kind  # a server may have to wait that long
        self.target = target
        self.symptom = symptom
        self.dialect = target.storage.dialect()
        self.tools: list[Tool] = [*_COMMON_TOOLS, *_tools_in(vars(self.dialect.tools).values())]
        tool_names = {*public_tools.__all__, *(tool.__name__ for tool in self.tools)}
        self.check_file = CheckFile(target.module, target.model.operations, tool_names)
        self.names = Names(self.check_file, several_handles=several_handles)
        self.names.handle(0)  # the handle has the first choice of a name
        self.calls = CallWriter(
            self.check_file,
            self.names,
            self.dialect,
            is_inferred=target.is_inferred,
            close_style=target.close_style,
            generated_in=target.generated_in,
            recovered_parts=target.recovered_parts,
            conventions=target.conventions,
            skips_time=skips_time,
            sets_server_clock=bool(skips_time and target.storage.clock_file()),
        )
        self.file_name = f"{self.check_file.subject}.db"
        self.setup = target.setup

    def module(
        self, preparation: Sequence[str], body: Sequence[str], epilogue: Sequence[str] = (), *, with_setup: bool = True
    ) -> list[str]:
        """Return the whole program. Only the body may be asynchronous."""
        start = ["show_effects(EFFECTS)"] if self.has_effects else []
        start.append(ENTER_TEMPORARY_DIRECTORY)
        if _skips_time(body):
            start.append(f"{control_time.__name__}()")
            start += [SKIP_TO_MIDNIGHT] if self._starts_at_midnight else []
        if not self.dialect.url:
            start.append(self.assign_address())
        preparation = [*self._call_of_setup(), *preparation]

        coroutine = []
        if awaits(body):
            name = self.names.variable("scenario")
            parameter = "" if self.dialect.url else self.calls.address
            coroutine = define_function(name, body, parameter)
            body = [f"asyncio.run({name}({parameter}))"]
        header, redirection = self._header([*coroutine, *start, *preparation, *body, *epilogue], with_setup=with_setup)
        main = self.names.variable("main")
        main_body = paragraphs([*start, *redirection, *preparation], body, epilogue)
        guard = ["if __name__ == '__main__':", *indented([f"{main}()"])]
        return paragraphs(header, coroutine, define_function(main, main_body), guard)

    def draft(self, lines: Sequence[str], steps: Sequence[Step] = (), *, depends_on_timing: bool = False) -> Draft:
        """Add to the lines of the whole program what is needed to run it, and to tell whether it shows the bug."""
        symptom = self.symptom
        obstacle = ""
        if isinstance(symptom, Invisible):
            obstacle = symptom.reason
        elif has_uninjected_fault(steps, symptom):
            obstacle = "it cannot repeat the fault or the timing, which a comment describes"
        expectation = Expectation(
            tuple(self.calls.outcomes),
            symptom.ending if isinstance(symptom, Unfinished) else Ending.FINISHES,
            symptom.correct_values if isinstance(symptom, WrongCall | WrongObservation) else (),
            symptom.correct_parts if isinstance(symptom, WrongObservation) else (),
        )
        if expectation.is_empty and not obstacle:
            obstacle = "it has no outcome that could be compared with the finding"
        needs_clock = self.calls.sets_server_clock and _skips_time(lines)
        timed_server = str(self.target.storage.kind).lower() if needs_clock else ""
        return Draft(
            lines=tuple(lines),
            expectation=None if obstacle else expectation,
            obstacle=obstacle,
            url=self.dialect.url,
            file_name="" if self.dialect.url else self.file_name,
            server_instructions=(*self.dialect.server_instructions, *(CLOCK_INSTRUCTIONS if timed_server else ())),
            timed_server=timed_server,
            normalizes=self.target.is_inferred or bool(self.target.stated),
            has_fault=any(isinstance(step, FaultEvent) for step in steps),
            depends_on_timing=depends_on_timing,
            adds_recovery=self.calls.recovers_in_open and not self.calls.can_undo_recovery,
            sleep_s=0 if _skips_time(lines) else sleep_s(steps),
            skips_time=_skips_time(lines),
            import_roots=import_roots(self.target),
        )

    @property
    def has_effects(self) -> bool:
        return bool(getattr(self.target.module, "EFFECTS", None))

    def assign_address(self) -> str:
        value = repr(self.dialect.url) if self.dialect.url else f"os.path.abspath({self.file_name!r})"
        return f"{self.calls.address} = {value}"

    def use_on_address(self, tool: Tool | None) -> list[str]:
        """Call a tool of the dialect, if it has that one."""
        return [f"{tool.__name__}({self.calls.address})"] if tool else []

    def preparation_for(self, tools: Sequence[Tool]) -> list[str]:
        """Return the lines that must run before any connection is opened, if these tools need them."""
        before_faults = self.dialect.before_faults
        if before_faults and any(tool.__module__ == before_faults.__module__ for tool in tools):
            has_engines = self.target.storage.kind is ServerKind.POSTGRES and "sqlalchemy" in sys.modules
            warm_up = self.use_on_address(warm_up_engines) if has_engines else []
            return [*warm_up, *self.use_on_address(before_faults)]
        return []

    def _call_of_setup(self) -> list[str]:
        """Run the function with ``@fencepost.setup`` as the check did: in a fork, and without counting its effects."""
        if self.setup is None:
            return []
        function = self.check_file.function(self.setup.name)
        call = synchronous_call(function, [Expression(self.calls.address)] if takes_address(function) else [])
        comment = "# Set up the storage in another process, so that no connection stays open."
        if not self.has_effects:
            is_plain_call = call == f"{function.name}()"
            return [comment, f"in_a_copy({function.name})" if is_plain_call else f"in_a_copy(lambda: {call})"]
        name = self.names.variable("set_up")
        return [*define_function(name, ["stub_effects(EFFECTS)", call]), comment, f"in_a_copy({name})"]

    def _header(self, code: Sequence[str], *, with_setup: bool) -> tuple[list[str], list[str]]:
        """Return the imports and definitions that the code needs, and any lines that must run after all of them."""
        constants = [self.assign_address()] if self.dialect.url else []
        redirection = [line.format(url=self.calls.address) for line in self.dialect.environment_lines]
        used_names = names_in(parse(code))
        tool_imports = [_import_statement(tool) for tool in self.tools if tool.__name__ in used_names]
        extra_imports = [*tool_imports, *self.calls.values.imports]
        needed = self.check_file.dependencies([*redirection, *code], extra_imports, with_setup=with_setup)

        # The code under test may read the environment as it is imported, so that must be redirected first.
        early = [each for each in needed.imports if not redirection or packages_of(each) <= INERT_PACKAGES]
        late = [each for each in needed.imports if each not in early]
        header = paragraphs(sorted_imports(early), [*constants, *redirection], sorted_imports(late), needed.definitions)
        if redirection and (late or self.check_file.has_setup):
            return header, ["# Set these again, in case an import has loaded a .env file.", *redirection]
        return header, []


def _skips_time(lines: Sequence[str]) -> bool:
    return skip_time.__name__ in names_in(parse(lines))


def _tools_in(values: Iterable[object]) -> list[Tool]:
    return [value for value in values if inspect.isfunction(value) and value.__module__.startswith("fencepost.")]


def _import_statement(tool: Tool) -> str:
    """Import a tool by its public name if it has one, and otherwise from its module."""
    is_public = getattr(public_tools, tool.__name__, None) is tool
    module = "fencepost" if is_public else tool.__module__
    return f"from {module} import {tool.__name__}"


def import_roots(target: Target) -> frozenset[str]:
    """Return the directories that hold the top-level modules of this process, except for the check file."""
    roots = set()
    for name, module in list(sys.modules.items()):
        if "." not in name and module is not target.module:
            attributes = getattr(module, "__dict__", {})  # not ``getattr`` of each, which a lazy module would act on
            locations = attributes.get("__path__") or [attributes.get("__file__")]
            roots |= {os.path.dirname(location) for location in locations if isinstance(location, str)}
    return frozenset(roots)

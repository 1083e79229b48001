"""Writes the reproducer of a violation. Each layout of its clients has a function here."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from fencepost.base.notices import post_internal_error
from fencepost.base.text import one_line
from fencepost.drivers.files.data_files import DATABASE_NAME
from fencepost.findings.formatting import escaped_for_triple_quotes
from fencepost.findings.traces import FileAction, FileOperation
from fencepost.gate.reproducer.calls import OutcomeDisplay
from fencepost.gate.reproducer.draft import Draft
from fencepost.gate.reproducer.expectation import ACTUAL, UNCAUGHT, Thrown
from fencepost.gate.reproducer.fault_writer import in_own_loop_if_needed, with_own_handle
from fencepost.gate.reproducer.frame import Frame, import_roots
from fencepost.gate.reproducer.handles import HandleWriter
from fencepost.gate.reproducer.holders import HolderWriter
from fencepost.gate.reproducer.imports import sorted_imports
from fencepost.gate.reproducer.lines import (
    define_function,
    indented,
    paragraphs,
)
from fencepost.gate.reproducer.listing import write_listing
from fencepost.gate.reproducer.power_loss import POWER_LOSS_TOOLS, restoring_lines
from fencepost.gate.reproducer.steps import Step, StepWriter, program_steps, sleep_s
from fencepost.gate.reproducer.symptoms import (
    PROGRAM_FINISHES,
    FailedIntegrityCheck,
    FailedOpen,
    Unfinished,
    symptom_of,
)
from fencepost.gate.target.target import Target
from fencepost.gate.violations.timeline import PowerRestored, TimelineStep, format_result, operations_in
from fencepost.gate.violations.violation import (
    AcrossVersions,
    FirstOpens,
    Listing,
    LockHolders,
    OpenOnly,
    OwnHandles,
    Violation,
)
from fencepost.model.base import LOCKED, Raised
from fencepost.model.clients import LONGEST_LEASE_S
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.program.power_loss import integrity_check

VERSION_NAMES = ("old", "new")
"""For clients 0 and 1, the variable that holds the interpreter with that client's version of the library."""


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
    new_frame = partial(Frame, target, symptom, repeats_times=_must_repeat_times(violation))
    for index, step in enumerate(violation.steps):
        if isinstance(step, PowerRestored):
            frame = new_frame(several_handles=False)
            return _after_power_loss(frame, violation.steps[:index], step, violation.steps[index + 1 :])
    match violation.layout:
        case None:
            several_clients = any(operation.client for operation in operations_in(steps))
            frame = new_frame(several_handles=several_clients and not target.options.single_client)
            return _in_one_process(frame, steps, is_new_storage=is_new_storage)
        case AcrossVersions(versions):
            # Within its own interpreter, each client has the only handle.
            return _across_versions(new_frame(several_handles=False), steps, versions)
        case OpenOnly(clients):
            return _opening(new_frame(several_handles=clients > 1), clients)
        case FirstOpens(first, second):
            return _racing_first_opens(new_frame(several_handles=True), first, second)
        case LockHolders() | OwnHandles():
            skips_time = sleep_s(steps) >= LONGEST_LEASE_S
            return _in_several_processes(new_frame(several_handles=False, skips_time=skips_time), steps)
        case Listing() as listing:
            return replace(write_listing(listing), import_roots=import_roots(target))


def _must_repeat_times(violation: Violation) -> bool:
    """A stated guarantee may be broken only after a long wait, or at the turn of a minute.

    The times of files do not follow a clock that skips, so code that looks at files has to sleep.
    """
    if not (violation.guarantee and violation.guarantee.is_stated):
        return False
    events = [event.what for operation in violation.operations if operation.trace for event in operation.trace.events]
    return not any(isinstance(event, FileOperation) and event.action is FileAction.STAT for event in events)


def _in_one_process(frame: Frame, steps: Sequence[Step], *, is_new_storage: bool) -> Draft:
    """Run all calls in this process, or in its forks."""
    handles = HandleWriter(frame.calls, is_new_storage=is_new_storage)
    writer = StepWriter(frame.calls, handles, frame.symptom, frame.file_name)
    body = []
    if frame.dialect.after_open:
        body += [*handles.create_storage(), *frame.use_on_address(frame.dialect.after_open)]
    body += writer.steps(steps)
    frame.tools += writer.tools
    may_block = writer.may_block or any(operation.result == LOCKED for operation in operations_in(steps))
    preparation = frame.use_on_address(frame.dialect.before_waits) if may_block else []
    preparation += frame.preparation_for(writer.tools)
    lines = frame.module(preparation, body, writer.observation())
    return frame.draft(lines, steps, depends_on_timing=writer.depends_on_timing)


def _after_power_loss(
    frame: Frame, earlier: Sequence[TimelineStep], restored: PowerRestored, later: Sequence[TimelineStep]
) -> Draft:
    """Restore the files that a power loss has left, and open them."""
    frame.file_name = DATABASE_NAME  # the names and the contents of the files may derive from it
    frame.setup = None  # the files include what it has stored
    frame.tools += POWER_LOSS_TOOLS
    preparation = ["", *restoring_lines(operations_in(earlier), restored)]
    probes = operations_in(later)
    preparation += frame.calls.assign_tickets(restored.tickets, used_by=probes)
    handles = HandleWriter(frame.calls, is_new_storage=True)
    writer = StepWriter(frame.calls, handles, frame.symptom, frame.file_name, is_past_fault=True)
    match frame.symptom:
        case FailedOpen(error):
            (opening,) = frame.calls.open()
            body = [*frame.calls.expect("no exception"), *frame.calls.fail(opening, error)]
        case FailedIntegrityCheck(message):
            check = f"{integrity_check.__name__}({frame.calls.address})"
            body = [*handles.open([0]), *handles.close_all(), *frame.calls.expect("'ok'")]
            body += frame.calls.show(ACTUAL, check, repr(message))
        case Unfinished() if not probes:
            body = [*frame.calls.expect(PROGRAM_FINISHES), *handles.open([0]), *handles.close_all()]
        case _:
            body = writer.steps(probes)
    draft = frame.draft(frame.module(preparation, body, writer.observation()), probes)
    return replace(draft, restores_files=True)


def _in_several_processes(frame: Frame, steps: Sequence[Step]) -> Draft:
    """Let each client be a process, which keeps its handle until the end."""
    writer = HolderWriter(frame.calls, frame.symptom)
    body = writer.steps(steps)
    frame.tools += writer.tools
    return frame.draft(frame.module(frame.preparation_for(writer.tools), body), steps)


def _opening(frame: Frame, clients: int) -> Draft:
    """Only open handles."""
    *body, last = [line for client in range(clients) for line in frame.calls.open(client)]
    if isinstance(frame.symptom, FailedOpen):
        body += [*frame.calls.expect("no exception"), *frame.calls.fail(last, frame.symptom.error)]
        return frame.draft(frame.module([], body))
    return frame.draft(frame.module([], [*frame.calls.expect(PROGRAM_FINISHES), *body, last]))


def _racing_first_opens(frame: Frame, first: Operation, second: Operation) -> Draft:
    """Let two threads open a new storage concurrently, and run one call each. The ``first`` call raised."""
    names = [frame.names.variable("process_a"), frame.names.variable("process_b")]
    body = []
    for client, operation in enumerate((first, second)):
        call = frame.calls.call(operation.call, INDETERMINATE, client, OutcomeDisplay())
        body += in_own_loop_if_needed(define_function(names[client], with_own_handle(frame.calls, call, client)))
    body += [
        *frame.calls.expect("no exception"),
        f"# Both open the new storage concurrently, and one {one_line(format_result(first.result))}",
        f"at_once({', '.join(names)})",
    ]
    if isinstance(first.result, Raised):
        frame.calls.outcomes.append(Thrown(UNCAUGHT, (first.result.error,)))
    return frame.draft(frame.module([], body), depends_on_timing=True)


def _across_versions(frame: Frame, steps: Sequence[Step], versions: Sequence[str]) -> Draft:
    """Let each client be a separate interpreter, with the packages in its directory of ``versions``."""
    writer = StepWriter(frame.calls, HandleWriter(frame.calls, is_new_storage=False), frame.symptom, frame.file_name)
    operations = [step for step in steps if isinstance(step, Operation)]
    interpreters = [frame.names.variable(name) for name in VERSION_NAMES]
    calls = []
    lines_by_client: dict[int, list[str]] = {}
    for index, operation in enumerate(operations):
        lines = writer.operation(operation, is_last=index == len(operations) - 1)
        lines_by_client.setdefault(operation.client, []).extend(lines)
        calls += _run_in(interpreters[operation.client], lines)

    startup = []
    for client, lines in sorted(lines_by_client.items()):
        directory = versions[client] and str(Path(frame.target.module.__file__ or "").parent / versions[client])
        startup.append(f"{interpreters[client]} = python({directory!r})")
        startup += _run_in(interpreters[client], _interpreter_setup(frame, lines))
    observation = writer.observation()
    # Each interpreter repeats the setup. This process needs it only if it also uses the code under test.
    with_setup = bool(observation or frame.has_effects or frame.setup)
    return frame.draft(frame.module([], paragraphs(startup, calls), observation, with_setup=with_setup), operations)


def _interpreter_setup(frame: Frame, calls: Sequence[str]) -> list[str]:
    """Return what a separate interpreter must run before these calls."""
    setup = [frame.assign_address()]
    if frame.has_effects:
        setup += ["from fencepost.program.effect_log import show_effects", "show_effects(EFFECTS)"]
    setup += frame.calls.open()
    dependencies = frame.check_file.dependencies([*setup, *calls], frame.calls.values.imports)
    return [*sorted_imports(dependencies.imports), *dependencies.definitions, *setup]


def _run_in(interpreter: str, lines: Iterable[str]) -> list[str]:
    """Pass the lines to a separate interpreter, as a triple-quoted string."""
    escaped = map(escaped_for_triple_quotes, lines)
    return [f'{interpreter}("""', *indented(escaped), '""")']

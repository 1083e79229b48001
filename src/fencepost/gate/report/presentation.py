"""Presents a finding or an error in the context of its run: which checks found it, and how to reproduce it."""

import json
import os
import shlex
from collections.abc import Iterable, Sequence

from rich.text import Text

from fencepost.base.text import indented, listed, one_line
from fencepost.findings import styles
from fencepost.findings.kinds import Trigger
from fencepost.findings.layout import Level, Remark, diagnostic_lines, error_lines, heading_lines, help_remark
from fencepost.findings.paths import relative_path
from fencepost.gate.report.grouping import Group
from fencepost.gate.report.outcomes import CheckOutcome
from fencepost.gate.report.run import Run
from fencepost.gate.results import Finding, Reproduction, Status

TRIGGER_NAMES = {
    Trigger.NONE: "no fault",
    Trigger.CONCURRENCY: "concurrent calls",
    Trigger.SECOND_OPEN: "second process",
    Trigger.LOCK_TIMEOUT: "lock timeout",
    Trigger.ARRIVAL: "arrival of a job",
    Trigger.JOB_FAILURE: "failing job",
    Trigger.BACKLOG: "backlog",
    Trigger.SLOW_JOB: "slow job",
    Trigger.MIXED_VERSIONS: "mixed versions",
    Trigger.CLOCK_CHANGE: "clock change",
    Trigger.FORK: "fork",
    Trigger.CANCELLATION: "task cancellation",
    Trigger.SIGNAL: "signal",
    Trigger.KILL: "SIGKILL",
    Trigger.CONNECTION_LOSS: "connection loss",
    Trigger.PAUSE: "long pause",
    Trigger.SERVER_FULL: "server out of memory",
    Trigger.IO_ERROR: "I/O error",
    Trigger.CTRL_C: "Ctrl-C",
    Trigger.POWER_LOSS: "power loss",
}
CONTRADICTED = (
    "this is inconclusive, because the code behaved correctly when the reproducer repeated these steps;"
    " the code may be random or depend on the real time, or the check may be wrong"
)
FIX_SEQUENTIAL_BUG_FIRST = "the code also fails without any fault or concurrency; fix that first, as it may cause this"


def level_of(status: Status, *, strict: bool) -> Level:
    if status is Status.KNOWN:
        return Level.KNOWN
    if status is Status.WARNING and not strict:
        return Level.WARNING
    return Level.ERROR


def finding_lines(
    finding: Finding, level: Level = Level.ERROR, *, width: int | None = None, notes: Iterable[str] = ()
) -> list[Text]:
    """Lay out a finding from its heading to its help. ``notes`` are added to those of the diagnostic."""
    remarks = finding_remarks(finding, notes)
    return diagnostic_lines(finding.diagnostic, level, width=width, remarks=remarks)


def finding_remarks(finding: Finding, notes: Iterable[str] = ()) -> list[Remark]:
    """Return the notes, the violated clauses and the help of a finding."""
    diagnostic = finding.diagnostic
    remarks = [Remark("note", note) for note in diagnostic.notes]
    if finding.also_broken:
        text = f"this check has also broken {listed(finding.also_broken)}; it shows how once this finding is gone"
        remarks.append(Remark("note", text))
    if finding.is_contradicted:
        remarks.append(Remark("note", CONTRADICTED))
    if finding.followed_variant:
        text = f"checked against `MODEL = {finding.followed_variant}`, which the code follows when there are no faults"
        remarks.append(Remark("note", text))
    remarks += [Remark("note", note) for note in notes]
    remarks += [Remark("contract", clause.sentence) for clause in finding.clauses]
    if finding.hints:
        models = " or ".join(f"`MODEL = {hint}`" for hint in finding.hints)
        remarks.append(Remark("help", f"this check passes with {models}"))
    return [*remarks, help_remark(diagnostic)]


def group_lines(run: Run, group: Group, *, width: int | None = None, verbose: bool = False) -> list[Text]:
    """Lay out a bug or an error. Only ``verbose`` shows the reproducer, and the details of a known failure."""
    level = level_of(group.status, strict=run.strict)
    if not group.finding:
        return [*_error_with_details(group.best, width), *_rerun_lines(group.best)]
    if level is Level.KNOWN and not verbose:
        return heading_lines(group.finding.diagnostic, level, width)

    lines = finding_lines(group.finding, level, width=width, notes=group_notes(run, group))
    if reproducer := run.reproducers.get(group):
        code = reproducer.code if verbose else []
        lines += _reproducer_lines(group.finding, relative_path(reproducer.path), code, width)
    return [*lines, *_rerun_lines(group.best), *_acceptance_lines(group.best, width)]


def outcome_text(outcome: CheckOutcome, *, strict: bool = False, verbose: bool = False) -> str:
    """Return the message of a test that stands for a single check. Only ``verbose`` includes the reproducer."""
    finding = outcome.result.finding
    if not finding:
        return styles.plain([*_error_with_details(outcome), *_rerun_lines(outcome)])
    lines = finding_lines(finding, level_of(outcome.result.status, strict=strict))
    if verbose and (code := outcome.reproducer):
        lines += _reproducer_lines(finding, "", code)
    return styles.plain([*lines, *_rerun_lines(outcome), *_acceptance_lines(outcome)])


def group_notes(run: Run, group: Group) -> list[str]:
    """Return what the run adds to the notes of a diagnostic."""
    notes = []
    if group.status is Status.WARNING and run.strict:
        notes.append("--strict treats this warning as an error")
    if evidence := run.evidence.get(group):
        notes.append(
            f"the damaged files from the `{evidence.technique}` check are in {relative_path(evidence.location)}"
        )
    if others := _other_guarantees(group):
        notes.append(f"the same line also breaks {listed(others)}")
    if finders := _other_finders(group):
        notes.append(f"also found by {listed(finders)}")
    if _may_follow_from_sequential_bug(run, group):
        notes.append(FIX_SEQUENTIAL_BUG_FIRST)
    return notes


def reproduction_caveat(finding: Finding) -> str | None:
    """Return a note unless the reproducer is known to show the bug."""
    if finding.reproduction is Reproduction.CONFIRMED:
        return None
    if finding.reproduction is Reproduction.NOT_SHOWN:
        caveat = "the reproducer did not show the bug when Fencepost ran it"
    else:
        caveat = "Fencepost did not run the reproducer"
    return f"{caveat}: {finding.reproduction_detail}" if finding.reproduction_detail else caveat


def _may_follow_from_sequential_bug(run: Run, group: Group) -> bool:
    """Return whether this finding has only a general kind, and its file also has a bug that needs no fault.

    Any technique can run into such a bug, and the diagnosis then blames the fault that the technique has injected.
    """
    diagnostic = group.finding.diagnostic if group.finding else None
    if diagnostic is None or not diagnostic.kind.is_general or diagnostic.trigger is Trigger.NONE:
        return False
    bugs = [other for other in run.groups if other.status is Status.FAILED and other.best.file == group.best.file]
    return any(bug.finding and bug.finding.diagnostic.trigger is Trigger.NONE for bug in bugs)


def _other_guarantees(group: Group) -> list[str]:
    names = {outcome.result.finding.diagnostic.guarantee for outcome in group.others if outcome.result.finding}
    return sorted(names - {"", group.finding.diagnostic.guarantee}) if group.finding else []


def _other_finders(group: Group) -> list[str]:
    """Name the other techniques that found the bug, each with the triggers that differ from the one shown."""
    shown_trigger = group.finding.diagnostic.trigger if group.finding else None
    triggers: dict[str, set[Trigger]] = {}
    for outcome in group.others:
        others = triggers.setdefault(outcome.check.technique, set())
        finding = outcome.result.finding
        if finding and finding.diagnostic.trigger is not shown_trigger:
            others.add(finding.diagnostic.trigger)

    finders = []
    for technique, others in sorted(triggers.items()):
        if others:
            names = ", ".join(TRIGGER_NAMES[trigger] for trigger in Trigger if trigger in others)
            finders.append(f"`{technique}` ({names})")
        elif technique != group.best.check.technique:
            finders.append(f"`{technique}`")
    return finders


def _error_with_details(outcome: CheckOutcome, width: int | None = None) -> list[Text]:
    result = outcome.result
    lines = error_lines(result.message, width)
    if outcome.is_unjudged and outcome.path.name not in result.message:  # no command follows that would name the file
        lines += Remark("file", outcome.file).lines()
    return [*lines, *map(Text, indented(result.reproducer))]


def _reproducer_lines(finding: Finding, path: str, code: Sequence[str], width: int | None = None) -> list[Text]:
    lines = Remark("reproducer", path).lines()
    if path and finding.python_path:
        command = f"PYTHONPATH={shlex.quote(os.pathsep.join(finding.python_path))} python {shlex.quote(path)}"
        lines += Remark("run it with", one_line(command)).lines()
    if code:
        lines += [Text(), *map(Text, indented(code)), Text()]
    if caveat := reproduction_caveat(finding):
        lines += Remark("note", caveat).lines(width)
    return lines


def _acceptance_lines(outcome: CheckOutcome, width: int | None = None) -> list[Text]:
    """Return how to accept a bug, or a weakness of a framework. The line to copy is never wrapped."""
    finding = outcome.result.finding
    if outcome.key and outcome.result.failed:
        return Remark("accept", f"{outcome.rerun_command} --accept").lines()
    if not (finding and finding.framework and outcome.known_name) or outcome.result.status is Status.KNOWN:
        return []
    advice = "add this line under [tool.fencepost.known] in pyproject.toml; it hides no bug in your own code"
    entry = f'{json.dumps(outcome.known_name, ensure_ascii=False)} = "a weakness of {finding.framework}"'
    return [*Remark("accept", advice).lines(width), *map(Text, indented([entry]))]


def _rerun_lines(outcome: CheckOutcome) -> list[Text]:
    """Return the command that repeats a check. It is never wrapped, so that it can be copied."""
    return [] if outcome.is_unjudged else Remark("reproduce", outcome.rerun_command).lines()

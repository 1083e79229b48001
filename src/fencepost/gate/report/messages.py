"""One-line messages about the run itself, as opposed to what the checks found."""

import sys
from collections.abc import Iterable
from pathlib import Path

from fencepost.base.notices import Notice
from fencepost.base.text import counted, one_line, printable_lines
from fencepost.findings.accepted import AcceptedGateFinding

RUNNER_ENDED = "the process that runs the checks of this file exited unexpectedly"
FILE_CHANGED = "a check file changed during the run, so the results may be out of date; run the checks again"
NO_CHECK_SELECTED = "no check matches the selection; list the checks with `--collect-only -v`"
NOTHING_TESTED = "the selected checks tested nothing; the table above gives the reasons"
NOTHING_TO_REPLAY = "nothing to replay: no check failed in the previous run"
DATABASE_NOT_SENT = "the `database` setting is not sent to a cluster; each worker uses its own FENCEPOST_DATABASE"


def print_notice(notice: Notice) -> None:
    """Print a warning or an internal error to stderr."""
    for line in printable_lines([f"{notice.topic}: {notice.text}"]):
        print(line, file=sys.stderr)


def unreached_operation(file: str, operation: str) -> str:
    return (
        f"{file}: no scenario reaches {operation}();"
        " make the model's actions() offer it in a state that the code reaches, or remove it from the model"
    )


def unchecked_option(location: str, option: str, technique: str, reason: str) -> str:
    return (
        f"{location}: {option} is set, but `{technique}` cannot run: {reason};"
        f' unless you can change that, remove the option, or pass -k "not {technique}"'
    )


def no_concurrent_calls(file: Path) -> str:
    return f"{file.name}: no calls have run concurrently; raise --minutes, or name other techniques with --technique"


def not_checked(gaps: Iterable[str]) -> str:
    return f"not checked: {'; also '.join(gaps)}"


def interrupted(unfinished: int) -> str:
    return f"interrupted; {counted(unfinished, 'check')} did not finish" if unfinished else "interrupted"


def import_exits(path: Path) -> str:
    return f"{path}: the process exited while importing this file"


def runner_crashed(exit_status: int, output: str) -> str:
    """Return the text of an internal error, whose first line says where it happened."""
    return f"in a runner process, which exited with status {exit_status}\n{output}"


def internal_error(error: BaseException) -> str:
    return f"internal error: {type(error).__name__}: {error}"


def unseen_drivers(drivers: Iterable[str]) -> str:
    """Explain why a target that uses these drivers cannot be called valid."""
    return f"cannot intercept the statements of {' or '.join(drivers)}, so no faults were injected between them"


def unknown_option(option: str, suggestion: str | None = None) -> str:
    if suggestion:
        return f"unknown option {option}; did you mean {suggestion}?"
    return f"unknown option {option}"


def unknown_check(file: str, name: str, available: Iterable[str]) -> str:
    return f"{file}: unknown check `{name}` (available: {', '.join(available)})"


def known_failure_passes(name: str) -> str:
    return f"{name} passed unexpectedly; remove it from [tool.fencepost.known] or --known"


def stale_entry(entry: AcceptedGateFinding) -> str:
    return one_line(f"{entry.file}::{entry.check} no longer shows {entry.key.subject} in {entry.key.place}")

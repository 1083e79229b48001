"""One-line messages about the run itself, as opposed to what the checks found."""

import sys
from collections.abc import Iterable
from pathlib import Path

from fencepost.notices import Notice
from fencepost.text import printable_lines

RUNNER_ENDED = "its runner has ended"
INTERRUPTED = "interrupted: the rest is not tried"
FILE_CHANGED = "a file was changed while it was judged"
NO_CHECK_SELECTED = "no check has such a name"
NOTHING_TO_REPLAY = "nothing had failed"


def print_notice(notice: Notice) -> None:
    """Print a warning or an internal error to stderr."""
    for line in printable_lines([f"fencepost: {notice.topic}: {notice.text}"]):
        print(line, file=sys.stderr)


def import_exits(path: Path) -> str:
    return f"{path}: its import ends the process"


def runner_crashed(exit_status: int, output: str) -> str:
    """Return the text of an internal error, whose first line says where it happened."""
    return f"in a runner, which ended with status {exit_status}\n{output}"


def internal_error(error: BaseException) -> str:
    return f"internal error: {type(error).__name__}: {error}"


def unseen_drivers(drivers: Iterable[str]) -> str:
    """Explain why a target that uses these drivers cannot be called valid."""
    return f"Fencepost cannot see the statements of {' or '.join(drivers)}, so it injected no faults between them"


def unknown_option(option: str, suggestion: str | None = None) -> str:
    if suggestion:
        return f"there is no option {option}: did you mean {suggestion}?"
    return f"there is no option {option}"


def unknown_check(name: str, available: Iterable[str]) -> str:
    return f"there is no check {name}, but {', '.join(available)}"


def known_failure_passes(name: str) -> str:
    return f"{name} finds no bug any more: take it out of the known ones"

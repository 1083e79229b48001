"""Writes a call of the tool ``in_turns``, for a race as well as for the clients of a lock."""

from collections.abc import Sequence

from fencepost.base.text import one_line, shorten
from fencepost.drivers.files.calls import FileVerb
from fencepost.gate.reproducer.fault_writer import Tool
from fencepost.gate.reproducer.lines import indented
from fencepost.program.file_patch import file_operations
from fencepost.program.turns import COMMIT, STATEMENT, in_turns
from fencepost.storage.base import ReproducerTools

EXPLANATION = "Let the processes take turns. Each runs up to, but not including, the point that is named."
COMMENT_WIDTH = 60


def call_of_in_turns(turns: Sequence[str], watchers: Sequence[Tool], timeout_s: float | None) -> list[str]:
    """``turns`` are lines from ``turn_argument``. Without a timeout, the tool uses its default."""
    arguments = list(turns)
    if watchers:
        arguments.append(f"watch=[{', '.join(watcher.__name__ for watcher in watchers)}],")
    if timeout_s is not None:
        arguments.append(f"timeout_s={timeout_s:g},")
    return [f"{in_turns.__name__}(", *indented(arguments), ")"]


def turn_argument(function: str, point: str, comment: str) -> str:
    """Return the line that lets the process of this function run up to a point. The comment may be empty."""
    line = f"({function}, {point!r}),"
    return f"{line}  # {shorten(one_line(comment), COMMENT_WIDTH)}" if comment else line


def watchers_for(point_names: set[str], dialect: ReproducerTools) -> list[Tool]:
    """Return the tools with which ``in_turns`` sees the points of these names."""
    watchers = [dialect.tools.statements] if STATEMENT in point_names else []
    if COMMIT in point_names:
        watchers.append(dialect.tools.automatic_commits)
    if point_names & {verb.value for verb in FileVerb}:
        watchers.append(file_operations)
    return watchers

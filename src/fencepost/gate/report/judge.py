"""The output of ``fencepost judge``."""

import math
from collections.abc import Hashable, Iterator, Sequence

from fencepost.base.text import counted, one_line
from fencepost.base.verdicts import Verdict
from fencepost.gate.histories.events import Events
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.model.registers import FAILED

MAX_SHOWN_CALLS = 12  # the end of a counterexample is what matters, and it should fit on the screen
MAX_SHOWN_LINE_NUMBERS = 5


def ignored_input_lines(events: Events) -> Iterator[str]:
    if events.of_nemesis:
        yield f"ignored {counted(events.of_nemesis, 'nemesis event')}"
    if skipped := events.skipped_lines:
        numbers = [str(line) for line in skipped[:MAX_SHOWN_LINE_NUMBERS]]
        if len(skipped) > MAX_SHOWN_LINE_NUMBERS:
            numbers.append("...")
        yield f"skipped {counted(len(skipped), 'line')} without an event (line {', '.join(numbers)})"


def progress(elapsed_s: float, timeout_s: float) -> str:
    return f"searching for {elapsed_s:.0f} s (timeout: {timeout_s:g} s)"


def counterexample_lines(part: Hashable, operations: Sequence[Operation]) -> Iterator[str]:
    """Show the end of the shortest prefix of a history that is not linearizable."""
    for_key = "" if part is None else f" for key {part!r}"
    calls = counted(len(operations), "call")
    yield one_line(f"not linearizable after {calls}{for_key}: no sequential order gives these results")
    if len(operations) > MAX_SHOWN_CALLS:
        yield f"  ... {counted(len(operations) - MAX_SHOWN_CALLS, 'earlier call')}"
    for operation in operations[-MAX_SHOWN_CALLS:]:
        end = "" if operation.end == math.inf else operation.end
        yield one_line(f"  {operation.start}-{end}  {operation.call} {_outcome(operation.result)}")


def _outcome(result: object) -> str:
    if result is INDETERMINATE:
        return "has no result"
    if result is FAILED:
        return "failed"
    return f"returned {result!r}"


def verdict_line(verdict: Verdict, *, calls: int, parts: int) -> str:
    in_parts = f" in {parts:,} partitions" if parts > 1 else ""
    return f"{counted(calls, 'call')}{in_parts}: {verdict}"

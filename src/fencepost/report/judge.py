"""The output of ``fencepost judge``."""

import math
from collections.abc import Hashable, Iterator, Sequence

from fencepost.histories.events import Events
from fencepost.model.history import Operation
from fencepost.results import Verdict
from fencepost.text import counted, one_line

MAX_SHOWN_CALLS = 12  # the end of a counterexample is what matters, and it should fit on the screen
MAX_SHOWN_LINE_NUMBERS = 5


def ignored_input_lines(events: Events) -> Iterator[str]:
    if events.of_nemesis:
        yield f"ignored {counted(events.of_nemesis, 'event')} of the nemesis"
    if skipped := events.skipped_lines:
        numbers = [str(line) for line in skipped[:MAX_SHOWN_LINE_NUMBERS]]
        if len(skipped) > MAX_SHOWN_LINE_NUMBERS:
            numbers.append("...")
        yield f"skipped {counted(len(skipped), 'line')} without an event: {', '.join(numbers)}"


def progress(elapsed_s: float, timeout_s: float) -> str:
    return f"searching: {elapsed_s:.0f} of at most {timeout_s:g} s"


def counterexample_lines(part: Hashable, operations: Sequence[Operation]) -> Iterator[str]:
    of_part = "" if part is None else f" of {part!r}"
    yield one_line(f"no order explains the first {len(operations)} calls{of_part}:")
    for operation in operations[-MAX_SHOWN_CALLS:]:
        end = "" if operation.end == math.inf else operation.end
        yield one_line(f"  {operation.start}-{end}  {operation.call}  # {operation.result!r}")


def verdict_line(verdict: Verdict, *, calls: int, parts: int) -> str:
    in_parts = f" in {parts:,} parts" if parts > 1 else ""
    return f"{counted(calls, 'call')}{in_parts}: {verdict}"

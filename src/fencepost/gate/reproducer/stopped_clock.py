"""Gives a reproducer the date of the check. It needs that if it prints a number that is computed from the time."""

from dataclasses import replace
from datetime import UTC, datetime

from fencepost.gate.reproducer.draft import Draft
from fencepost.gate.reproducer.lines import ENTER_TEMPORARY_DIRECTORY, parse
from fencepost.gate.reproducer.self_check import leading_imports
from fencepost.gate.target.syntax import names_in
from fencepost.program.clocks import set_clock
from fencepost.storage.time.clock import START

IMPORT = f"from {set_clock.__module__} import {set_clock.__name__}"
COMMENT = "# The outcome depends on the time, so stop the clock where the check had it."


def with_stopped_clock(draft: Draft) -> Draft | None:
    """Return the same program on the clock of the check, or None if it sets a clock already or has no ``main``."""
    module = parse(draft.lines)
    starts = [index for index, line in enumerate(draft.lines) if line.strip() == ENTER_TEMPORARY_DIRECTORY]
    if not starts or draft.skips_time or set_clock.__name__ in names_in(module):
        return None
    lines = list(draft.lines)
    indent = lines[starts[-1]].removesuffix(ENTER_TEMPORARY_DIRECTORY)
    call = f"{set_clock.__name__}({datetime.fromtimestamp(START, UTC).isoformat()!r})"
    lines[starts[-1] + 1 : starts[-1] + 1] = [indent + COMMENT, indent + call]
    lines.insert(leading_imports(module.body)[-1].end_lineno or 0, IMPORT)
    return replace(draft, lines=tuple(lines))

"""Write the first part of the reproducer of a power loss: what had happened, and the files that it has left.

The program does not repeat the calls. It could not stop them at the same point, and their ids may differ in each run.
"""

import base64
import os
import stat
import textwrap
import zlib
from collections.abc import Sequence

from fencepost.base.text import one_line, secret_variables, shorten, without_secrets
from fencepost.gate.reproducer.calls import MAX_COMMENT_WIDTH
from fencepost.gate.reproducer.lines import indented
from fencepost.gate.violations.timeline import CancelledCall, PowerRestored, format_result
from fencepost.model.history import INDETERMINATE, Operation
from fencepost.program.power_loss import PLACEHOLDER, SavedFile, integrity_check, restore_files, unpacked

POWER_LOSS_TOOLS = (restore_files, unpacked, integrity_check)
MAX_LITERAL_BYTES = 200
PACKED_LINE_WIDTH = 68


def restoring_lines(operations: Sequence[Operation], restored: PowerRestored) -> list[str]:
    """Describe the calls before the power loss, and restore the files."""
    story = ["open()", *map(_describe, [*operations, *restored.epilogue]), f">> {restored.text} <<"]
    lines = ["# What happened in the check:", *(f"#     {one_line(line)}" for line in story)]
    if not restored.files:
        return [*lines, "# That can leave no files at all."]
    arguments = [line for file in restored.files for line in _argument(file)]
    return [*lines, "# That can leave these files:", f"{restore_files.__name__}(", *indented(arguments), ")"]


def _describe(operation: Operation) -> str:
    call = operation.call
    text = f"{call.ticket!r} = {call}" if call.ticket else str(call)
    if operation.result is INDETERMINATE:
        return f"{text}, which is cancelled" if isinstance(call, CancelledCall) else text
    if operation.result is None:
        return text
    return shorten(f"{text} -> {format_result(operation.result)}", MAX_COMMENT_WIDTH)


def _argument(file: SavedFile) -> list[str]:
    name, mode, content = file
    for variable, secret in secret_variables().items():
        if without_secrets(secret) != secret and not stat.S_ISLNK(mode):  # an ordinary word is not hidden
            content = content.replace(os.fsencode(secret), PLACEHOLDER % os.fsencode(variable))
    if len(content) <= MAX_LITERAL_BYTES or stat.S_ISLNK(mode):
        return [f"({name!r}, {mode:#o}, {content!r}),"]
    packed = base64.b64encode(zlib.compress(content)).decode()
    chunks = map(repr, textwrap.wrap(packed, PACKED_LINE_WIDTH))
    return [f"({name!r}, {mode:#o}, {unpacked.__name__}(", *indented(chunks), ")),"]

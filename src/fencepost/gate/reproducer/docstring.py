"""Writes the docstring of a reproducer."""

from collections.abc import Sequence

from fencepost.findings.formatting import docstring_lines
from fencepost.gate.reproducer.draft import Draft
from fencepost.gate.reproducer.lines import paragraphs


def docstring(draft: Draft, message: str, python_path: Sequence[str]) -> list[str]:
    """Say what a reproducer shows and what it needs. ``python_path`` has the directories that it imports from."""
    notes = []
    if draft.obstacle:
        notes.append(f"Running this program does not show the bug: {draft.obstacle}.")
    elif draft.depends_on_timing:
        notes.append("The bug depends on timing, so it may take many runs of this program to show it.")
    elif draft.restores_files:
        notes.append(
            "The program starts from the files that the power loss left. To verify a fix, run the check again."
        )
    elif draft.has_fault:
        notes.append(
            "The fault hits a fixed point in the code. To verify a fix, run the check again, not this program."
        )
    if draft.sleep_s:
        notes.append(f"The program sleeps for {draft.sleep_s:g} s.")
    if python_path:
        notes.append(f"Run it with PYTHONPATH={':'.join(python_path)} from the directory in which the check was run.")

    lines = paragraphs(
        docstring_lines(f"Reproduces a bug: {message}."), docstring_lines(" ".join(notes)), draft.server_instructions
    )
    if len(lines) == 1:
        return [f'"""{lines[0]}"""']
    return [f'"""{lines[0]}', *lines[1:], '"""']

"""Turn a draft into the text that the user gets: with a docstring, and formatted by Black."""

import io
import textwrap
import tokenize
from collections.abc import Sequence

from fencepost.base.notices import post_internal_error
from fencepost.base.text import one_line
from fencepost.gate.reproducer.draft import Draft
from fencepost.gate.reproducer.lines import escaped_for_triple_quotes, paragraphs

LINE_LENGTH = 88  # the default of Black


def formatted(lines: Sequence[str]) -> list[str]:
    """Format a module. If that fails, report an internal error and return it as it is."""
    try:
        import black  # noqa: PLC0415 - slow to import, and needed only after a check has failed

        source = "\n".join(_with_wrapped_comments(lines))
        return black.format_str(source, mode=black.Mode(line_length=LINE_LENGTH)).splitlines()
    except Exception as error:  # noqa: BLE001 - a finding must not be lost over its layout
        post_internal_error(error, "while formatting a reproducer")
        return list(lines)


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


def docstring_lines(text: str) -> list[str]:
    """Return untrusted text as lines of a docstring."""
    escaped = escaped_for_triple_quotes(one_line(text))
    return textwrap.wrap(escaped, LINE_LENGTH - len('"""'), break_long_words=False, break_on_hyphens=False)


def _with_wrapped_comments(lines: Sequence[str]) -> list[str]:
    """Wrap long comments, which Black leaves alone.

    A comment at the end of a long line moves above it. Black would split the code to make room for the comment.
    """
    source = "\n".join(lines)
    tokens = tokenize.generate_tokens(io.StringIO(source).readline)
    columns = dict(token.start for token in tokens if token.type == tokenize.COMMENT)
    wrapped = []
    for number, line in enumerate(source.split("\n"), start=1):
        if len(line) <= LINE_LENGTH or number not in columns:
            wrapped.append(line)
            continue
        code = line[: columns[number]].rstrip()
        text = line[columns[number] :].removeprefix("# ")
        prefix = line.removesuffix(line.lstrip()) + "# "
        text = f"In the check: {text}" if code else text
        wrapped += textwrap.wrap(text, LINE_LENGTH, initial_indent=prefix, subsequent_indent=prefix)
        if code:
            wrapped.append(code)
    return wrapped

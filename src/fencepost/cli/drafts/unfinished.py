"""The file that ``fencepost try`` writes if no draft works, for the user to finish.

The sandbox has not seen what such a draft does once it works, and the gate has no sandbox. So the file raises an
exception before its first import, and its operations are commented out until the user picks them.
"""

import re
import textwrap
from collections.abc import Mapping
from pathlib import Path

from fencepost.base.errors import ConfigError
from fencepost.base.text import one_line
from fencepost.cli.drafts.draft import COMMENT_WIDTH, HEADER, Draft, preamble

BARRIER = 'raise NotImplementedError("unfinished draft; resolve each TODO, then delete this line")'
OPEN_TODO = """\
# TODO: return the object to test, and make it keep all of its data at `path`.
# That is a str: a new path or, with STORAGE = "postgresql" or "redis", a server's URL."""
OPERATIONS_TODO = """\
# TODO: uncomment or write the functions to call, including a writer and a reader, and
# give them example values. The gate calls them without a sandbox."""
WORKER_TODO = "# TODO: correct how the queue is created, how put() adds a job, and how worker() runs."


class UnfinishedDraft(Exception):
    """A draft that does not work, and the problem at which ``fencepost try`` gave up."""

    def __init__(self, problem: ConfigError, docstring: str, body: str, skipped: Mapping[str, str]) -> None:
        super().__init__(problem)
        self._problem = problem
        self._docstring = docstring
        self._body = body
        self._skipped = skipped

    def error(self, path: Path) -> ConfigError:
        """Return the problem, with the reason for each skipped operation, which may be its real cause."""
        details = [without_line_numbers(line, path) for line in self._problem.program]
        details += [one_line(f"{name}() {reason}") for name, reason in self._skipped.items()]
        return ConfigError(without_line_numbers(str(self._problem), path), details)

    def source(self, path: Path) -> str:
        """Return the text to save at ``path``."""
        return barred(self._docstring, f"This draft does not work yet: {self.error(path)}", self._body)


def barred(docstring: str, explanation: str, body: str) -> str:
    """Return the text of a file that cannot be imported until the user has finished it."""
    return f"{docstring}\n\n{comment(explanation)}\n{BARRIER}\n\n{body}"


def unfinished_check_file(draft: Draft, problem: ConfigError) -> UnfinishedDraft:
    parts = [preamble(draft.imports, draft.argument), f"{OPEN_TODO}\n{draft.opener}", OPERATIONS_TODO]
    if draft.setup:
        parts.append(commented_out(draft.setup))
    parts += map(commented_out, draft.operations.values())
    for name, reason in draft.skipped.items():
        lines = [comment(f"{name}() {reason}")]
        if name in draft.repairable:
            lines.append(commented_out(draft.repairable[name]))
        parts.append("\n".join(lines))
    if draft.surplus:
        parts.append(comment(f"Not tried: {', '.join(draft.surplus)}"))
    return UnfinishedDraft(problem, HEADER.format(name=draft.name), "\n\n\n".join(parts) + "\n", draft.skipped)


def unfinished_worker(source: str, problem: ConfigError) -> UnfinishedDraft:
    docstring, end, body = source.partition('"""\n\n')
    assert end, "the source of every worker begins with a docstring"
    return UnfinishedDraft(problem, docstring + end.rstrip(), f"{WORKER_TODO}\n\n{body}", skipped={})


def comment(text: str) -> str:
    """Return text from the code under test as a comment, without passwords."""
    wrapped = textwrap.fill(one_line(text), COMMENT_WIDTH - len("# "), break_long_words=False, break_on_hyphens=False)
    return commented_out(wrapped)


def commented_out(source: str) -> str:
    return textwrap.indent(source, "# ")


def without_line_numbers(text: str, path: Path) -> str:
    """Remove the draft's line numbers from a message or a traceback, since the lines move in the unfinished file."""
    name = re.escape(path.name)
    return re.sub(rf'{name}:\d+: |(?<={name}"), line \d+', "", text)

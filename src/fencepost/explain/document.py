"""Arranges explanations as blocks of Markdown, which is also the plain text that ``fencepost explain`` prints."""

import difflib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from fencepost.explain.catalog import EXAMPLE_FILE, Example, Explanation, Section, StorageName, load_explanation
from fencepost.kinds import Kind

SECTION_TITLES = {
    None: "Example",
    StorageName.FILES: "Files",
    StorageName.SQLITE: "SQLite",
    StorageName.POSTGRESQL: "PostgreSQL",
    StorageName.REDIS: "Redis",
}

PAGE_COMMENT = "<!-- Generated from src/fencepost/explain/kinds/ by: python -m fencepost.explain > docs/kinds.md -->"
PAGE_INTRODUCTION = """\
Every finding has a kind, as in `error[lost-update]`. Fencepost reports a specific kind only if the recorded history
shows it, and otherwise one of the general kinds: `race-condition`, `failed-recovery` or `wrong-result`.

`fencepost explain KIND` prints the same text as this page. Fencepost's test suite runs every example: it must fail
with its kind, and pass once the diff is applied."""


@dataclass(frozen=True)
class Heading:
    text: str
    level: int

    def __str__(self) -> str:
        return f"{'#' * self.level} {self.text}"


@dataclass(frozen=True)
class Code:
    text: str
    language: str

    def __str__(self) -> str:
        return f"```{self.language}\n{self.text}\n```"


Block = Heading | Code | str
"""A ``str`` is prose."""


def markdown(blocks: Iterable[Block]) -> str:
    return "\n\n".join(str(block) for block in blocks)


def docs_page() -> Iterator[Block]:
    """Yield a table of all kinds, followed by their explanations."""
    explanations = [load_explanation(kind) for kind in Kind]
    yield PAGE_COMMENT
    yield Heading("Kinds of bugs", level=1)
    yield PAGE_INTRODUCTION
    rows = [f"| [`{each.kind}`](#{each.kind}) | {each.kind.severity} | {each.summary} |" for each in explanations]
    yield "\n".join(["| Kind | Severity | Meaning |", "|---|---|---|", *rows])
    for explanation in explanations:
        yield from explanation_blocks(explanation, level=2)


def explanation_blocks(explanation: Explanation, storage: StorageName | None = None, level: int = 1) -> Iterator[Block]:
    """Yield an explanation under a heading of this level. With ``storage``, leave out the other storages.

    To keep the text short, only the first example appears in full. The others show just what their fix changes.
    """
    yield Heading(explanation.kind, level)
    yield f"Severity: {explanation.kind.severity}."
    yield explanation.description
    sections = [section for section in explanation.sections if storage is None or section.storage in (None, storage)]
    with_examples = [section for section in sections if section.example]
    for section in sections:
        yield Heading(SECTION_TITLES[section.storage], level + 1)
        yield from _section_blocks(section, in_full=section in with_examples[:1])
    if len(with_examples) > 1:
        yield f"To see an example in full, run `fencepost explain {explanation.kind} --storage NAME`."


def _section_blocks(section: Section, *, in_full: bool) -> Iterator[Block]:
    example = section.example
    if example and in_full:
        yield f"To see the bug, save this file as `{EXAMPLE_FILE}` and run\n`{example.command}`."
        yield Code(example.wrong.rstrip(), "python")
    yield section.fix
    if example:
        yield Code(_diff(example), "diff")


def _diff(example: Example) -> str:
    """Return a diff that shows each changed top-level definition in full, and leaves out the others."""
    old = example.wrong.splitlines()
    new = example.fixed.splitlines()
    _old_name, _new_name, _range, *lines = difflib.unified_diff(old, new, n=len(old))
    # The files are formatted, so two blank lines separate their definitions.
    definitions = "\n".join(line.rstrip() for line in lines).split("\n\n\n")
    return "\n\n".join(definition for definition in definitions if _has_changes(definition))


def _has_changes(diff: str) -> bool:
    return any(line.startswith(("-", "+")) for line in diff.splitlines())

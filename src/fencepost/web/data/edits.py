"""The edits of a project that ``--fencepost-try-fixes`` tries. Replays and reports get the same text from here."""

import io
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.base.call_sites import CallSite
from fencepost.web.data.recordings import OrmName


class Splice(NamedTuple):
    """The text that replaces the characters between two offsets of a file."""

    start: int
    end: int
    text: str


@dataclass(frozen=True)
class SourceEdit:
    """An edit of one function, with the imports that it needs."""

    site: CallSite
    instruction: str
    splices: tuple[Splice, ...]
    source: str = field(repr=False)
    """The whole file without any edit."""
    caveats: tuple[str, ...] = ()
    """What may go wrong where no retest looks."""
    milder: SourceEdit | None = None
    """What to try in its place if it causes a deadlock."""
    locks_in_turn: str = ""
    """The table of which it makes a loop lock one row after another, however many rounds the tests have."""


@dataclass(frozen=True)
class UniqueConstraint:
    """An edit of the schema."""

    table: str
    columns: tuple[str, ...]
    condition: str = ""
    """The SQL that selects the rows to which it applies, unless it applies to all."""
    foldings: tuple[tuple[str, str], ...] = ()
    """The columns whose case is ignored, each with ``lower`` or ``upper``."""
    orm: OrmName = OrmName.DJANGO
    nullable: tuple[str, ...] = ()
    """Those of the columns that may be NULL."""

    def key(self, spell: Callable[[str], str] = str) -> str:
        """Return the key of the index, such as ``shop_id, lower(email)``. ``spell`` may quote each column."""
        foldings = dict(self.foldings)
        parts = [f"{foldings[each]}({spell(each)})" if each in foldings else spell(each) for each in self.columns]
        return ", ".join(parts)

    @property
    def instruction(self) -> str:
        kind = "`UniqueConstraint`"
        option = "condition"
        if self.orm is OrmName.SQLALCHEMY and (self.condition or self.foldings):  # its constraints have only columns
            kind = "unique `Index`"
            option = "postgresql_where"
        scope = f" only for the rows where `{self.condition}` (pass `{option}`)" if self.condition else ""
        return f"add a {kind} on {self.table} ({self.key()}){scope}, with a migration"

    @property
    def caveats(self) -> tuple[str, ...]:
        """What may go wrong where no retest looks."""
        return tuple(f"the constraint does not cover the rows in which {each} is NULL" for each in self.nullable)


Edit = SourceEdit | UniqueConstraint
Remedy = tuple[Edit, ...]


def advice_on_order(table: str) -> str:
    return f"lock the rows of {table} in the order of their keys, to avoid a deadlock"


def with_milder_locks(remedy: Remedy) -> Remedy:
    return tuple((edit.milder or edit) if isinstance(edit, SourceEdit) else edit for edit in remedy)


@dataclass(frozen=True)
class EditedFile:
    """A file before and after its edits."""

    path: str
    before: str
    after: str
    origins: list[int]
    """The former number of each line. A new line has that of the line before which it is inserted."""
    functions: frozenset[str]
    """The qualified names of the edited functions."""


def edited_files(edits: Iterable[Edit]) -> list[EditedFile]:
    by_path: dict[str, list[SourceEdit]] = {}
    for edit in edits:
        if isinstance(edit, SourceEdit):
            by_path.setdefault(edit.site.path, []).append(edit)
    return [_edited_file(path, by_path[path]) for path in sorted(by_path)]


def lines_of(source: str) -> list[str]:
    """Split a source as the compiler does. ``str.splitlines`` would also split at a form feed."""
    return io.StringIO(source, newline="").readlines()


def _edited_file(path: str, edits: list[SourceEdit]) -> EditedFile:
    before = after = edits[0].source
    newline = "\r\n" if "\r\n" in before else "\n"
    origins = list(range(1, len(lines_of(before)) + 1))
    splices = dict.fromkeys(splice for edit in edits for splice in edit.splices)  # several may add the same import
    for start, end, text in sorted(splices, key=lambda splice: (splice.start, splice.end))[::-1]:
        first = before.count("\n", 0, start)
        last = before.count("\n", 0, end)
        after = after[:start] + text.replace("\n", newline) + after[end:]
        origins[first:last] = [first + 1] * text.count("\n")
    return EditedFile(path, before, after, origins, frozenset(edit.site.function for edit in edits))

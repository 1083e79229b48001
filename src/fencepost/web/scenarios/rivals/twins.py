"""Copies a user, and the rows that belong to that user, under new keys."""

import itertools
import re
import string
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from fencepost.races.observations import TableRow
from fencepost.schedules.footprints import Region
from fencepost.storage.database import GENERATED_IDS
from fencepost.storage.sql.catalog import Comparison, UniqueKey
from fencepost.web.data.translation import Swap, Translation
from fencepost.web.scenarios.rivals.rival import Rival, RivalKind
from fencepost.web.scenarios.rivals.rows import (
    RowGraph,
    Usage,
    is_generated_id,
    reachable,
    spellings_of,
)
from fencepost.web.scenarios.rivals.users import Follows, is_credential, sessions

_IDENTITY = re.compile(r"(e_?mail(_address)?|user_?name|login|sub|uuid|\w*token|\w*key)", re.IGNORECASE)
_ALPHABETS = (string.digits, "abcdef", "ABCDEF", string.ascii_lowercase[6:], string.ascii_uppercase[6:])
"""A character is replaced within its alphabet, so that a number, a UUID or an address keeps its form and length."""

_ColumnsByValue = Mapping[str, set[str]]


@dataclass(frozen=True, kw_only=True)
class Twin(Rival):
    """A second user: a copy of the test's user and of that user's rows, which are the ``originals``."""

    user: TableRow

    def shares_only_new_key(self, rows: RowGraph, usage: Usage) -> bool:
        """Return whether the two users meet only where they look for the key of a new row, which both have sent.

        The twin repeats the payload. Two users may well choose the same seat of a show or the same stored coupon. But
        the id of an event or an idempotency key belongs to one customer, and no run tells that from a nickname.
        """
        contended = self.contended_tables(rows, usage)
        lookups = [region for region in usage.reads if region.name in contended and not self.is_private(region)]
        changes_rows = any(row.table in contended for row in usage.changed)
        return bool(lookups) and not changes_rows and all(_names_new_key(rows, region) for region in lookups)

    def ambiguous_table(self, rows: RowGraph, usage: Usage) -> str | None:
        """Return the table of a shared row that refers to the user, if the request then locks the row of the user.

        It may mean to lock the owner of that row, whoever asks. The twin would lock itself, and so exclude nobody.
        """
        owned = None
        for effects in usage.statements:
            if owned and not effects.writes and any(rows.is_within(self.user, region) for region in effects.locks):
                return owned
            for region in effects.regions:
                if region.where and region.name in rows.tables:
                    shared = [row for row in rows.within(region) if row not in self.originals]
                    if any(parent == self.user for row in shared for _, parent in rows.parents(row)):
                        owned = region.name
        return None

    def has_own_lock(self, rows: RowGraph, usage: Usage) -> bool:
        """Return whether the request locks a row of its user, which stops a double submit but not a second user."""
        locks = [region for effects in usage.statements if not effects.writes for region in effects.locks]
        return any(region.where and rows.is_within(row, region) for region in locks for row in self.originals)


def _names_new_key(rows: RowGraph, region: Region) -> bool:
    """Return whether a region names no parent, but a text or a UUID that is in no row yet."""
    table = rows.tables[region.name]
    if any(column in rows.references(region.name) for column, _ in region.where):
        return False
    cells = {value for name in rows.tables for row in rows.of(name) for value in row.values if value}
    stored = {text for value in cells for text in spellings_of(value)}
    keys = {column.name for column in table.columns if column.comparison in (Comparison.TEXT, Comparison.UUID)}
    return any(column in keys and text not in stored for column, text in region.where)


def make_twin(rows: RowGraph, usage: Usage, user: TableRow, follows: Follows) -> Twin:
    originals = _belongings(rows, usage, user, follows)
    keys = _Keys(rows)
    for row in originals:
        for column in _identifying_columns(rows, usage, row, user):
            keys.renew(row, column)
        keys.make_unique(row, originals)
    complete = with_references(rows, keys.translation)
    copies = [rows.translated(row, complete) for row in originals]
    kept = set(_kept_references(rows, usage, user, follows))
    translation = {column: values for column, values in complete.items() if column not in kept}
    swaps = [Swap(translation, swapped) for swapped in _plan_swaps(rows, usage, originals, keys.translation)]
    return Twin(
        kind=RivalKind.USER,
        description="user B is a copy of the test's user",
        user=user,
        originals=frozenset(originals),
        copies=copies,
        translation=translation,
        swaps=swaps,
    )


def unused_value(rows: RowGraph, row: TableRow, column: str) -> str:
    """Return a value for a column of a new row that is like its own, and that no row has."""
    keys = _Keys(rows.with_added([row]))
    keys.renew(row, column)
    (value,) = keys.translation[f"{row.table}.{column}"].values()
    return value


class Copier:
    """A source of any number of copies of the rows that a request has written, each with new keys."""

    def __init__(
        self, rows: RowGraph, kept: Sequence[TableRow], copied: Sequence[TableRow], rival: Rival | None
    ) -> None:
        """Prepare the copies, which may refer to the ``kept`` new rows. With a rival, each is of yet another one."""
        self._rows = rows
        self._copied = copied
        self._fresh_keys = rival.fresh_keys if rival else {}
        self._keys = _Keys(rows.with_added(kept), reserved=self._fresh_keys)
        # A row may have the name or the address of its user without a foreign key.
        personal = rival.translation.values() if rival else ()
        self._names = {value for values in personal for value in values if not value.isdecimal()}
        for row in kept:
            self._renew_where(row, is_generated_id)  # the next request will generate the same ids
        self._kept = self._keys.translation
        self.translation: Translation = {}
        """The keys of the kept rows, and those of the latest copies."""

    def copy(self) -> list[TableRow]:
        self._keys.translation = {column: dict(values) for column, values in self._kept.items()}
        for row in self._copied:
            self._renew_where(row, lambda value: is_generated_id(value) or value in self._names)
            for column in self._rows.cells(row):
                if f"{row.table}.{column}" in self._fresh_keys:
                    self._keys.renew(row, column)
            self._keys.make_unique(row, self._copied)
        self.translation = with_references(self._rows, self._keys.translation)
        return [self._rows.translated(row, self.translation) for row in self._copied]

    def _renew_where(self, row: TableRow, condition: Callable[[str | None], bool]) -> None:
        for column, value in self._rows.cells(row).items():
            if condition(value) and column not in self._rows.references(row.table):
                self._keys.renew(row, column)


def _kept_references(rows: RowGraph, usage: Usage, user: TableRow, follows: Follows) -> Iterator[str]:
    """Yield each ``table.column`` through which a shared row refers to the user, before and after its update.

    Django's ``save()`` writes all columns back. If these were translated, the twin would take the row over.
    """
    for old, new in usage.changed.items():
        for key, parent in rows.parents(old):
            is_unchanged = new is not None and rows.values(new, key.columns) == rows.values(old, key.columns)
            if parent == user and is_unchanged and not follows(old.table, key):
                yield from (f"{old.table}.{column}" for column in key.columns)


def _belongings(rows: RowGraph, usage: Usage, user: TableRow, follows: Follows) -> Collection[TableRow]:
    """Return the user, the sessions, and what refers to the user, directly or not, as far as the request needs it."""
    touched = {region.name for region in usage.regions} & rows.tables.keys()
    needed = reachable(touched, lambda table: (key.parent for key in rows.tables[table].foreign_keys))
    references = [
        (table, key) for table in sorted(needed.keys() - {user.table}) for key in rows.tables[table].foreign_keys
    ]
    parts = [parent for key, parent in rows.parents(user) if rows.is_one_to_one(user.table, key)]
    roots = list(dict.fromkeys([user, *parts, *sessions(rows, usage)]))
    excluded: set[TableRow] = set()

    def children(parent: TableRow) -> Iterator[TableRow]:
        for table, key in references:
            if key.parent == parent.table and (parent != user or follows(table, key)):
                yield from (row for row in rows.children(parent, table, key) if row not in excluded)

    while True:
        found = reachable(roots, children)
        exclusive = {row for row in found if row not in roots and not _can_be_copied(rows, row, found)}
        if not exclusive:
            return found
        excluded |= exclusive


def _can_be_copied(rows: RowGraph, row: TableRow, copied: Collection[TableRow]) -> bool:
    """Return whether the unique keys allow a copy. There cannot be a second ticket for the same seat."""
    return all(
        not unique.columns
        or None in rows.values(row, unique.columns)
        or _is_bound_to(rows, row, unique, copied)
        or _renewable_column(rows, row.table, unique)
        for unique in rows.tables[row.table].unique_keys
    )


def _is_bound_to(rows: RowGraph, row: TableRow, unique: UniqueKey, copied: Collection[TableRow]) -> bool:
    """Return whether a unique key includes a reference to another row that is copied, and so will differ anyway."""
    return any(
        parent in copied and parent != row and set(key.columns) <= set(unique.columns)
        for key, parent in rows.parents(row)
    )


def _renewable_column(rows: RowGraph, table: str, unique: UniqueKey) -> str | None:
    """Return the column of a unique key that gets a new value.

    Prefer an integer, a string or a UUID, since another digit may make a date invalid.
    """
    free = set(unique.columns) - rows.references(table)
    columns = [column for column in rows.tables[table].columns if column.name in free and not column.is_computed]
    return min(columns, key=lambda column: column.comparison is None).name if columns else None


def _identifying_columns(rows: RowGraph, usage: Usage, row: TableRow, user: TableRow) -> Iterator[str]:
    """Yield the columns by which an application may look up a user or a token, even if they are not declared unique."""
    if row != user and not is_credential(row.table):
        return
    lookups = [region for region in usage.reads if len(region.where) == 1 and rows.is_within(row, region)]
    named = {column for region in lookups for column, _ in region.where}
    cells = rows.cells(row)
    for column in rows.tables[row.table].columns:
        is_identity = column.comparison is not None and _IDENTITY.fullmatch(column.name)
        is_free = cells.get(column.name) and column.name not in rows.references(row.table)
        if is_free and (is_identity or column.name in named):
            yield column.name


class _Keys:
    """The new values. Within a column, equal values stay equal."""

    def __init__(self, rows: RowGraph, reserved: Translation | None = None) -> None:
        """The old and the new values of ``reserved`` are in no row yet, but must stay free."""
        self._rows = rows
        self._reserved = reserved or {}
        self._taken: dict[str, set[str]] = {}
        self._numbers: dict[tuple[str, str], Iterator[str]] = {}
        self._texts: dict[tuple[str, str, str], Iterator[str]] = {}
        self.translation: dict[str, dict[str, str]] = {}

    def renew(self, row: TableRow, column: str) -> None:
        value = self._rows.cells(row).get(column)
        name = f"{row.table}.{column}"
        if value is None or self.differs(row, [column]):
            return
        if name not in self._taken:
            self._taken[name] = {str(self._rows.cells(each)[column]).lower() for each in self._rows.of(row.table)}
            self._taken[name].update(text.lower() for pair in self._reserved.get(name, {}).items() for text in pair)
        taken = self._taken[name]
        fresh = next(each for each in self._candidates(row.table, column, value) if each.lower() not in taken)
        taken.add(fresh.lower())
        self.translation.setdefault(name, {})[value] = fresh

    def make_unique(self, row: TableRow, copied: Collection[TableRow]) -> None:
        """Renew a column of each unique key in which the copy of a row would not differ yet."""
        rows = self._rows
        if "id" not in rows.references(row.table):  # it names one row, even if it is only a part of the primary key
            self.renew(row, "id")
        for unique in rows.tables[row.table].unique_keys:
            if _is_bound_to(rows, row, unique, copied) or self.differs(row, unique.columns):
                continue
            if renewable := _renewable_column(rows, row.table, unique):
                self.renew(row, renewable)

    def differs(self, row: TableRow, columns: Collection[str]) -> bool:
        cells = self._rows.cells(row)
        return any(cells.get(column) in self.translation.get(f"{row.table}.{column}", {}) for column in columns)

    def _candidates(self, table: str, name: str, value: str) -> Iterator[str]:
        column = self._rows.tables[table].column(name)
        if column is None or column.comparison is not Comparison.INTEGER:
            return self._texts.setdefault((table, name, value), _variants(value))
        if (table, name) not in self._numbers:
            used = [int(text) for row in self._rows.of(table) if (text := self._rows.cells(row)[name])]
            highest = max((number for number in used if number not in GENERATED_IDS), default=0)
            self._numbers[table, name] = map(str, itertools.count(highest + 1))
        return self._numbers[table, name]


def _variants(text: str) -> Iterator[str]:
    """Yield the text with other characters, from the end, or else longer. The domain of an address stays."""
    end = text.index("@") if "@" in text[1:] else len(text)
    choices = [old + next((each for each in _ALPHABETS if old in each), "").replace(old, "") for old in text[:end]]
    for characters in itertools.islice(itertools.product(*choices), 1, None):  # the first is the text itself
        yield "".join(characters) + text[end:]
    for number in itertools.count():
        yield f"{text[:end]}{number}{text[end:]}"


def _plan_swaps(
    rows: RowGraph, usage: Usage, originals: Collection[TableRow], renewed: Translation
) -> list[Translation]:
    """Return the columns of each swap that is worth a try, the smallest first.

    The first has only values that occur nowhere else, such as stamps. The second adds those that do, which may be by
    chance, as if a user and a role are both called "admin". The last adds the ids.
    """
    mentions = _Mentions(rows, usage, originals, renewed)
    swappable = {column: values for column, values in renewed.items() if all(map(mentions.allow_swap, values))}
    ids = {parent for _, parent in rows.links}
    names = {column: values for column, values in swappable.items() if column not in ids}
    stamps = {column: values for column, values in names.items() if not any(map(mentions.columns_to_swap, values))}
    plans: list[Translation] = []
    for plan in (stamps, mentions.added_to(names), with_references(rows, mentions.added_to(swappable))):
        if plan and plan not in plans:
            plans.append(plan)
    return plans


def with_references(rows: RowGraph, translation: Translation) -> Translation:
    """Translate each foreign key like the column that it refers to, which may itself be a foreign key."""
    result = dict(translation)
    is_growing = True
    while is_growing:
        is_growing = False
        for child, parent in rows.links:
            inherited, own = result.get(parent, {}), result.get(child, {})
            if inherited.keys() - own.keys():
                result[child] = {**inherited, **own}
                is_growing = True
    return result


class _Mentions:
    """The values that the request meets in columns which are neither renewed nor foreign keys.

    They decide what a ``Swap`` may exchange. The twin must not see the value of the test's user in a row that it does
    not own, since it could then act as the owner. So a value is swapped either in every column where the request meets
    it in such a row, or not at all.
    """

    def __init__(self, rows: RowGraph, usage: Usage, originals: Collection[TableRow], renewed: Translation) -> None:
        self._rows = rows
        self._keys = {*renewed, *(child for child, _ in rows.links)}
        regions = {region for region in usage.regions if region.name in rows.tables}
        seen = {row for region in regions for row in rows.within(region)}
        self._own = self._index(originals)
        self._shared = self._index(seen.difference(originals), regions)
        self._written = self._index(usage.written)

    def allow_swap(self, value: str) -> bool:
        """Return whether a value can be swapped safely.

        A number occurs anywhere by chance. If a column is named like a reference, it may or may not be this one.
        """
        if value.isdecimal():
            return not any(column.endswith("_id") for column in self._columns(value, self._shared, self._written))
        return self._columns(value, self._own).isdisjoint(self._columns(value, self._shared))

    def columns_to_swap(self, value: str) -> set[str]:
        """Return the further columns in which a value must be swapped.

        The twin's copies of the user's rows have the value already, so their columns stay as they are.
        """
        if value.isdecimal():
            return set()
        return self._columns(value, self._shared, self._written) - self._columns(value, self._own)

    def added_to(self, translation: Translation) -> Translation:
        result = {column: dict(values) for column, values in translation.items()}
        for values in translation.values():
            for original, twin in values.items():
                for column in self.columns_to_swap(original):
                    result.setdefault(column, {})[original] = twin
        return result

    def _index(self, found: Iterable[TableRow], lookups: Iterable[Region] = ()) -> _ColumnsByValue:
        index = defaultdict(set)
        for row in found:
            for column, text in self._rows.cells(row).items():
                index[text or ""].add(f"{row.table}.{column}")
        for region in lookups:
            for column, text in region.where:
                index[text].add(f"{region.name}.{column}")
        return index

    def _columns(self, value: str, *indexes: _ColumnsByValue) -> set[str]:
        spellings = spellings_of(value) if value else ()
        return {column for index in indexes for text in spellings for column in index.get(text, ())} - self._keys

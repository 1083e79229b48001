"""Finds the user who makes a request, and the rows that belong to that user."""

import re
from collections.abc import Callable, Collection, Iterator

from fencepost.races.observations import TableRow
from fencepost.schedules.footprints import Region
from fencepost.storage.sql.catalog import ForeignKey
from fencepost.web.data.recordings import SESSION_TABLES
from fencepost.web.execution.names import has_password
from fencepost.web.scenarios.rivals.rows import RowGraph, Usage

_USERS = re.compile(r"users?$", re.IGNORECASE)
_PEOPLE = re.compile(
    r"(account|buyer|client|customer|employee|member|patient|people|person|player|profile|student)s?$", re.IGNORECASE
)
_CARTS = re.compile(r"(cart|basket)s?$", re.IGNORECASE)
"""A guest has no row but this one."""
_CREDENTIALS = re.compile(r"token|session|credential|keys?$", re.IGNORECASE)
_PERSONAL = re.compile(r"(user|customer|buyer|account|member)(_id)?")
_PROVIDER = re.compile(r"(^|_)(by|author|creator|host|instructor|merchant|organi[sz]er|seller|vendor)(_|$)")

Follows = Callable[[str, ForeignKey], bool]
"""Whether the rows that refer to the user through this foreign key of that table belong to the user."""


def requesting_user(rows: RowGraph, usage: Usage, declared: Collection[str] = ()) -> TableRow | None:
    """Return the row of the user. Of several, prefer the one that is looked up first, and else one that is stored.

    ``declared`` are the tables of ``fencepost_users``.
    """
    stored = {parent for row in usage.written for _, parent in rows.parents(row)}
    regions = dict.fromkeys(usage.regions)
    for tables in [set(declared), *_user_tables(rows)]:
        if named := dict.fromkeys(user for region in regions for user in _named_users(rows, region, tables)):
            return min(named, key=lambda user: (not is_loaded_first(rows, usage, user), user not in stored))
    return None


def is_loaded_first(rows: RowGraph, usage: Usage, user: TableRow) -> bool:
    """Return whether the request begins as authentication does. Otherwise the test may have handed it the user."""
    first = next((effects for effects in usage.statements if effects.tables - SESSION_TABLES), None)
    if first is None or first.locks or first.writes:
        return False
    return any(user in _named_users(rows, region, {user.table}) for region in first.regions)


def is_credential(table: str) -> bool:
    return bool(_CREDENTIALS.search(table))


def sessions(rows: RowGraph, usage: Usage) -> list[TableRow]:
    """Return the sessions that the request names. They refer to their user only within their encoded data."""
    regions = [region for region in usage.regions if region.name in SESSION_TABLES and region.where]
    return list(dict.fromkeys(row for region in regions for row in rows.within(region)))


def presumably_owns(usage: Usage) -> Follows:
    """Return the wide guess at what belongs to the user: everything but what the user offers to others.

    A test often lets one user create a product, and then buy it.
    """

    def follows(table: str, key: ForeignKey) -> bool:
        return _is_looked_up_by(usage, table, key) or not any(map(_PROVIDER.search, key.columns))

    return follows


def evidently_owns(rows: RowGraph, usage: Usage) -> Follows:
    """Return the narrow guess: only what is plainly personal. An event may have an ``owner``, and be open to all."""

    def follows(table: str, key: ForeignKey) -> bool:
        is_personal = is_credential(table) or any(map(_PERSONAL.fullmatch, key.columns))
        return is_personal or rows.is_one_to_one(table, key) or _is_looked_up_by(usage, table, key)

    return follows


def _is_looked_up_by(usage: Usage, table: str, key: ForeignKey) -> bool:
    updated = {region for effects in usage.statements for region in effects.updates}
    regions = [region for region in usage.reads | updated if region.name == table]
    return any(set(key.columns) <= dict(region.where).keys() for region in regions)


def _user_tables(rows: RowGraph) -> Iterator[set[str]]:
    """Yield the tables with the strongest sign first. Django's user model has a password, whatever its name is."""
    tables = rows.tables
    with_password = {name for name, table in tables.items() if has_password(table)}
    users, people, carts = (set(filter(pattern.search, tables)) for pattern in (_USERS, _PEOPLE, _CARTS))
    for found in (users & with_password, users | with_password, people, carts):
        # What refers to a user, like a table `project_users`, is not one.
        yield {name for name in found if not any(key.parent in found - {name} for key in tables[name].foreign_keys)}


def _named_users(rows: RowGraph, region: Region, tables: set[str]) -> Iterator[TableRow]:
    """Yield the users that a region names: by their key, by a foreign key, or by a token of theirs."""
    where = dict(region.where)
    if not where or region.name not in rows.tables:
        return
    if region.name in tables or is_credential(region.name):
        found = rows.within(region)
        if len(found) == 1 and region.name in tables:
            yield found[0]
        elif len(found) == 1:
            yield from (parent for _, parent in rows.parents(found[0]) if parent.table in tables)
    for key in rows.tables[region.name].foreign_keys:
        if key.parent in tables and set(key.columns) <= where.keys():
            pairs = zip(key.parent_columns, (where[column] for column in key.columns), strict=True)
            yield from rows.within(Region(key.parent, frozenset(pairs)))

"""The footprint of a step says what it touches. Two steps commute unless their footprints conflict.

A footprint is a set of accesses. Each reads or writes one ``Space`` of a ``Region``, such as the locks on the rows of
``item`` with id 1. Two accesses conflict if they are in the same space, their regions overlap, and one of them writes.
The order of rows and the clock have rules of their own, since they matter only once something looks at them; see
``independence`` and ``clock``.

The backends compute the footprints. For SQL, that takes two stages in ``storage.sql``. ``analyzer`` derives from the
statement and the catalog which rows it may read, lock and write. Then the state of its transaction decides when others
can see that: see ``transactions`` for PostgreSQL, and ``storage.sqlite.locks`` for SQLite. Another SQL server needs a
proxy, a ``Dialect``, a ``Backend``, and for ``race`` a ``Database``.

Invariants
----------
- A footprint may be too large, which costs schedules. It must never be too small, which loses bugs. So a condition
  that is not understood is left out of the region, and a statement that is not understood is ``OPAQUE``.
- Regions of one table are disjoint only if they require different values of one column, or if one of those is
  ``FRESH``. So a value must have only one spelling, or be left out.
- A value that may differ between executions belongs in ``where``, never in the name. ``Independence.portable`` can
  then drop it.
- ``OPAQUE`` is the only access in ``Space.UNKNOWN``, and no access writes ``Space.CLOCK``.

A backend runs within an actor, where an ``AssertionError`` would count as an outcome. So it asserts nothing:
``Independence.learn`` asserts the last rule, and the comparisons with brute force test the others.

Example
-------
In PostgreSQL at READ COMMITTED, leaving out the order of rows and the clock::

    BEGIN                                     is no step
    SELECT stock FROM item WHERE id = 1       reads DATA of item[id=1]
    UPDATE item SET stock = 0 WHERE id = 1    reads DATA and writes LOCK of item[id=1]
    COMMIT                                    writes DATA and LOCK of item[id=1]

If two actors run this, one's SELECT commutes with the other's UPDATE, which it cannot see yet, but conflicts with its
COMMIT. The two UPDATEs conflict through the lock. With id 2 in one actor, none of these accesses conflict.

Rejected alternatives
---------------------
- Whole tables. That is correct, and it is the fallback. But all writers of a table would conflict.
- The rows that a statement has returned. A query that finds nothing would commute with the INSERT that it missed.
- Arbitrary predicates. Deciding whether two overlap needs a solver, and the server's exact types and collations.
- A conflict between all INSERTs into a table, or all readings of the clock. Nearly every write does one of these.
"""

from collections.abc import Collection, Iterator
from enum import Enum, auto
from functools import lru_cache
from itertools import product
from typing import NamedTuple, Self

ANY_NAME = "*"
FRESH = "(fresh)"
"""A value that the step generates, such as the next id of a sequence. It equals no other: none can name it yet."""


class Region(NamedTuple):
    """The rows of a table in which some columns have the given values.

    Other storages use the same terms: ``Region.of("file", path="/data/a")``. Put every value that may differ
    between two executions into ``where``, not into the name.
    """

    name: str
    where: frozenset[tuple[str, str]] = frozenset()

    @classmethod
    def of(cls, name: str, /, **where: str) -> Self:
        return cls(name, frozenset(where.items()))

    def only(self, columns: Collection[str]) -> Region:
        """Return the larger region that keeps only the conditions on these columns."""
        return Region(self.name, frozenset(pair for pair in self.where if pair[0] in columns))

    def overlaps(self, other: Region) -> bool:
        if self.name != other.name:
            return ANY_NAME in (self.name, other.name)
        values = dict(self.where)
        return all(values[column] == value != FRESH for column, value in other.where if column in values)


EVERYWHERE = Region(ANY_NAME)


class Space(Enum):
    """The aspect of a region that is touched. Accesses in different spaces never conflict."""

    DATA = auto()
    """The committed content."""
    LOCK = auto()
    """Locks, and writes that are not committed yet."""
    ORDER = auto()
    """The order of rows, by generated id or by physical position.

    Two writes conflict only if one read could see both rows; see ``Independence``. A read conflicts with nothing.
    """
    CLOCK = auto()
    """Readings of the clock, and comparisons of times. None of them writes; see ``ClockOrder`` for their conflicts."""
    SERIALIZATION = auto()
    """The dependencies that the server tracks between serializable transactions."""
    UNKNOWN = auto()
    """See ``OPAQUE``."""


class Access(NamedTuple):
    space: Space
    region: Region
    writes: bool

    def conflicts_with(self, other: Access) -> bool:
        if self.space is not other.space:
            return False
        if self.space is Space.ORDER:
            return self.writes and other.writes and self.region.only(()).overlaps(other.region)
        return (self.writes or other.writes) and self.region.overlaps(other.region)


OPAQUE = Access(Space.UNKNOWN, EVERYWHERE, writes=True)
"""A step with this access conflicts with every other step, even with one that touches nothing."""

Footprint = frozenset[Access]


def conflicts(one: Footprint, other: Footprint) -> Iterator[tuple[Access, Access]]:
    """Yield the pairs of accesses that conflict. This ignores ``OPAQUE``."""
    mine = _by_name(one)
    theirs = _by_name(other)
    if ANY_NAME in mine or ANY_NAME in theirs:
        groups: list[tuple[Collection[Access], Collection[Access]]] = [(one, other)]
    else:
        groups = [(mine[name], theirs[name]) for name in mine.keys() & theirs.keys()]
    for accesses, others in groups:
        for access, other_access in product(accesses, others):
            if access.conflicts_with(other_access):
                yield access, other_access


def conflict(one: Footprint, other: Footprint) -> bool:
    """Return False only if steps with these footprints commute, whatever else the actors do."""
    return OPAQUE in one or OPAQUE in other or next(conflicts(one, other), None) is not None


@lru_cache(maxsize=4096)  # a search compares each step of an execution with each other one
def _by_name(footprint: Footprint) -> dict[str, list[Access]]:
    groups: dict[str, list[Access]] = {}
    for access in footprint:
        groups.setdefault(access.region.name, []).append(access)
    return groups

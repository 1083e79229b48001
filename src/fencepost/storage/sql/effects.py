"""The effects of a statement: which rows it reads, locks and writes, and what it does to its transaction."""

from collections.abc import Sequence
from dataclasses import dataclass, fields, replace
from enum import Enum, auto
from functools import reduce
from operator import or_
from typing import Any, Self

from fencepost.schedules.footprints import Region

Regions = frozenset[Region]

NEW = "(new)"
"""Stands for any id that has been generated during the execution."""

ADVISORY_LOCKS = "(advisory locks)"
"""The name of the regions in ``Effects.advisory_locks``."""


class Isolation(Enum):
    READ_UNCOMMITTED = "read uncommitted"
    READ_COMMITTED = "read committed"
    REPEATABLE_READ = "repeatable read"
    SERIALIZABLE = "serializable"

    @classmethod
    def parse(cls, text: str) -> Self:
        return cls(" ".join(text.lower().split()))

    @property
    def keeps_snapshot(self) -> bool:
        """Whether all statements of a transaction read from the snapshot of its first one."""
        return self in (Isolation.REPEATABLE_READ, Isolation.SERIALIZABLE)


class ControlVerb(Enum):
    """What a command does to its transaction or its session."""

    BEGIN = auto()
    BEGIN_IMMEDIATE = auto()
    """SQLite's ``BEGIN IMMEDIATE``, which takes the write lock."""
    BEGIN_EXCLUSIVE = auto()
    COMMIT = auto()
    ROLLBACK = auto()
    SAVEPOINT = auto()
    RELEASE = auto()
    ROLLBACK_TO = auto()
    SET_ISOLATION = auto()
    SET_DEFAULT_ISOLATION = auto()
    """Without an isolation level, it goes back to the one with which the session began."""
    FETCH = auto()
    UNLOCK_ALL = auto()
    """It releases the advisory locks of the session."""


@dataclass(frozen=True, slots=True)
class Control:
    verb: ControlVerb
    isolation: Isolation | None = None
    chains: bool = False
    """Whether it ends with ``AND CHAIN``."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Effects:
    """All that a statement, or a string of several, may do.

    The name of a region in ``reads``, ``shared_locks``, ``locks`` and ``writes`` is a key of ``Catalog.tables``.
    """

    reads: Regions = frozenset()
    """What its queries read. A write also reads the rows that it locks and writes, which are not repeated here."""
    shared_locks: Regions = frozenset()
    """``FOR SHARE``, and the rows at the other end of a foreign key."""
    rechecked_parents: Regions = frozenset()
    """The tables to which the rows that it updates refer, through foreign keys that it leaves alone.

    PostgreSQL locks those parents, ``FOR KEY SHARE``, only if the transaction has written the same row before.
    """
    locks: Regions = frozenset()
    """``FOR UPDATE``, and the rows with which a unique key may collide."""
    writes: Regions = frozenset()
    """The rows as they are before the change, and as they are after it."""
    inserts: Regions = frozenset()
    """Those of ``writes`` that are new rows."""
    keys: Regions = frozenset()
    """The rows whose entries in a unique index it may add or remove."""
    only_inserts: bool = False
    """Whether it is an INSERT that fails if one of its ``locks`` has a row, and that queries no table."""
    generated_rows: Regions = frozenset()
    """For each row that it names by an id from the range of the generated ones, that row with ``NEW`` as its id."""
    advisory_locks: Regions = frozenset()
    """Those that it takes or releases."""
    keeps_advisory_locks: bool = False
    """Whether they may outlast the transaction."""

    order_writes: Regions = frozenset()
    """The tables in which it places rows, and the sequences from which it draws. See ``Space.ORDER``."""
    order_reads: Regions = frozenset()
    result_order: Regions = frozenset()
    """The order that it reads only if it returns or changes several rows."""
    times: Regions = frozenset()
    """The times that it takes, stores and compares. See ``TimeUse``."""

    controls: tuple[Control, ...] = ()
    is_query: bool = False
    """Whether it is planned and executed, even if without a table. In PostgreSQL, that takes a snapshot."""
    reads_schema: bool = False
    """Whether it depends on which tables exist, as ``CREATE TABLE IF NOT EXISTS`` does for one that does."""
    is_introspection: bool = False
    """Whether it looks up types, as a driver does once for each connection."""
    is_single_row: bool = False
    """Whether it accesses only one row, which it names by a unique key, apart from the checks of constraints."""
    is_atomic: bool = True
    """False if others can tell it from its automatic commit, which is then a step of its own.

    They may wait for its locks in between, or draw a later id and commit that first.
    """
    may_commit: bool = False
    """Whether it may both write and commit, as a procedure or a script can. That commit cannot be held back."""
    is_opaque: bool = False
    """Whether it may do anything: it involves a trigger, a function or a view, or is not understood."""
    changes_schema: bool = False
    """Whether the catalog may be out of date after it. Such a statement is opaque, too."""
    outlasts_discard: bool = False
    """Whether it may leave state in its session that ``DISCARD ALL`` does not remove. So may any opaque statement."""

    @property
    def regions(self) -> Regions:
        """All rows that it touches, unless it is opaque."""
        return self.reads | self.shared_locks | self.locks | self.writes

    @property
    def updates(self) -> Regions:
        """The existing rows that it changes or deletes."""
        return self.writes - self.inserts

    @property
    def tables(self) -> frozenset[str]:
        return frozenset(region.name for region in self.regions)

    @property
    def written_tables(self) -> frozenset[str]:
        return frozenset(region.name for region in self.writes)

    @property
    def is_local(self) -> bool:
        """Whether it touches nothing outside of its session, like ``SET`` or ``SELECT 1``. See also ``controls``."""
        return not (self.regions or self.advisory_locks or self.order_writes or self.reads_schema or self.is_opaque)

    def has(self, *verbs: ControlVerb) -> bool:
        return any(control.verb in verbs for control in self.controls)


def combine(parts: Sequence[Effects]) -> Effects:
    """Return the effects of several statements that are sent as one string."""
    if len(parts) == 1:
        return parts[0]
    united: dict[str, Any] = {}
    for field in fields(Effects):
        if field.name != "controls":
            united[field.name] = reduce(or_, (getattr(part, field.name) for part in parts), field.default)
    script = Effects(controls=tuple(control for part in parts for control in part.controls), **united)
    ends_transaction = script.has(ControlVerb.COMMIT, ControlVerb.ROLLBACK, ControlVerb.ROLLBACK_TO)
    # The server runs a script as one transaction, unless the script says otherwise.
    controls_transaction = ends_transaction or script.has(ControlVerb.BEGIN, ControlVerb.SAVEPOINT, ControlVerb.RELEASE)
    is_atomic = all(part.is_atomic and not part.may_commit for part in parts)
    return replace(
        script,
        shared_locks=script.shared_locks | script.rechecked_parents,  # it may update a row twice
        order_reads=script.order_reads | script.result_order,  # only the row count of the last statement is known
        is_introspection=script.is_introspection and all(part.is_introspection for part in parts if part.is_query),
        is_single_row=False,
        only_inserts=False,
        is_atomic=is_atomic or controls_transaction,
        may_commit=not is_atomic and script.has(ControlVerb.COMMIT, ControlVerb.ROLLBACK),
        is_opaque=script.is_opaque or (ends_transaction and not script.is_local),
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class StatementDetails:
    """The ``Response.details`` of an SQL statement. Anomalies are named from these."""

    effects: Effects
    isolation: Isolation
    in_transaction: bool
    """Whether its transaction is still open after it."""
    rolled_back: bool = False
    """Whether it has ended its transaction without a commit."""

"""The locks that a connection may hold, and the footprints that follow from them.

SQLite itself decides who waits and who fails. This model only has to tell which steps do not commute, so in doubt it
assumes that a lock is held. A step reads the locks that it tests, and writes those that it leaves in another state. A
statement that takes a lock and releases it again thus only reads it.

One model serves both journal modes. With a rollback journal, a commit waits for the connections that hold ``SHARED``.
In WAL mode it does not, but it makes their snapshots stale. Either way, it does not commute with their steps.
"""

from collections.abc import Hashable, Iterable
from enum import Flag, auto

from fencepost.schedules.footprints import FRESH, Access, Region, Space
from fencepost.storage.sqlite.data import Data
from fencepost.storage.sqlite.statements import StatementKind


class Lock(Flag):
    """See https://www.sqlite.org/lockingv3.html."""

    NONE = 0
    SHARED = auto()
    """Held by any number of readers. In WAL mode, it stands for a snapshot."""
    RESERVED = auto()
    """Held by the one writer."""
    PENDING = auto()
    """Keeps new readers out. It also stands for EXCLUSIVE."""

    WRITER = SHARED | RESERVED
    ALL = SHARED | RESERVED | PENDING


LOCKS_BY_KIND = {
    StatementKind.READ: Lock.SHARED,
    StatementKind.SCHEMA_READ: Lock.SHARED,
    StatementKind.WRITE: Lock.WRITER,
    StatementKind.MAY_WRITE: Lock.WRITER,
    StatementKind.BEGIN_IMMEDIATE: Lock.WRITER,
    StatementKind.BEGIN_EXCLUSIVE: Lock.ALL,
    StatementKind.OPAQUE: Lock.ALL,
}
"""The locks that a statement may take, and keep until its transaction ends."""


class Locks:
    """The locks of one connection. Report each event, and then take the footprint of all of them with ``publish``."""

    def __init__(self, files: tuple[str, ...]) -> None:
        self.files = files
        """All of them are taken to be locked together."""
        self.is_writer = False
        """Whether the transaction holds the write lock for certain. Then nobody can affect or see its statements."""
        self._transaction = Lock.NONE
        self._statements: dict[Hashable, Lock] = {}  # those that are running, or whose rows have not all been fetched
        self._published = Lock.NONE
        self._touched = Lock.NONE  # may have been taken or released since then, even if `held` is the same
        self._accesses: set[Access] = set()
        self._uncommitted: set[Access] = set()

    @property
    def held(self) -> Lock:
        held = self._transaction
        for locks in list(self._statements.values()):  # the garbage collector may end one at any time
            held |= locks
        return held

    @property
    def held_by_transaction(self) -> Lock:
        return self._transaction

    @property
    def has_unfinished_statements(self) -> bool:
        return bool(self._statements)

    def is_unfinished(self, statement: Hashable) -> bool:
        return statement in self._statements

    def of_statement(self, statement: Hashable) -> Lock:
        return self._statements.get(statement, Lock.NONE)

    def start(self, statement: Hashable, locks: Lock) -> None:
        """Note that a statement holds these locks until it is finished."""
        self._statements[statement] = locks

    def advance(self, statement: Hashable) -> None:
        """Note that a row was fetched. If that was the last one, SQLite has finished the statement without telling."""
        self._touched |= self.of_statement(statement) & ~self._transaction

    def finish(self, statement: Hashable) -> None:
        self.advance(statement)
        self._statements.pop(statement, None)

    def change(self, data: Data) -> None:
        self._uncommitted |= data.writes

    def ran(self, statement: Hashable, locks: Lock, data: Data) -> None:
        """Note that a statement has got these locks, as far as it needed them."""
        self._statements[statement] = locks
        self.change(data)
        if self.is_writer:
            return
        self._touched |= locks
        self._accesses |= data.reads
        self._test(locks)

    def refused(self, statement: Hashable, locks: Lock) -> None:
        """Note that a statement has failed to get these locks on its only file."""
        self._statements.pop(statement, None)
        self._touched |= Lock.SHARED  # its snapshot may be what is in the way
        self._test(locks)

    def blocked(self, statement: Hashable, *, holds: Lock, awaits: Lock) -> None:
        """Note that a statement ``awaits`` the release of one of these locks, and meanwhile ``holds`` those."""
        self._statements[statement] = holds
        self._touched |= holds & ~self._transaction
        self._accesses.update(self._on(awaits, writes=False))

    def continue_transaction(self, locks: Lock = Lock.NONE) -> None:
        """Note that a transaction is open. It keeps these locks, and those of all statements."""
        self._transaction |= self.held | locks

    def end_transaction(self) -> None:
        self._touched |= self._transaction
        self._transaction = Lock.NONE
        self.is_writer = False

    def close(self) -> None:
        self.end_transaction()
        self._statements.clear()

    def publish(self, *, is_waiting: bool = False) -> set[Access]:
        """Return the footprint of all that has happened since the last call."""
        held = self.held
        changed = (held ^ self._published) | (self._touched & (held | self._published))
        accesses = self._accesses
        accesses.update(self._on(changed, writes=True))

        may_have_committed = Lock.RESERVED in self._touched and Lock.RESERVED not in self._transaction
        if may_have_committed and not is_waiting:
            accesses.update(self._on(Lock.SHARED, writes=False), self._uncommitted)
            if Lock.RESERVED not in held:
                self._uncommitted = set()

        self._published = held
        self._touched = Lock.NONE
        self._accesses = set()
        return accesses

    def _test(self, locks: Lock) -> None:
        """Read the locks of other connections that are in the way of these."""
        obstacles = Lock.NONE
        for lock in locks:
            obstacles |= _OBSTACLES[lock]
        self._accesses.update(self._on(obstacles, writes=False))

    def _on(self, locks: Lock, *, writes: bool) -> Iterable[Access]:
        return (lock_access(lock, file, writes=writes) for lock in locks for file in self.files)


_OBSTACLES = {Lock.SHARED: Lock.PENDING, Lock.RESERVED: Lock.RESERVED, Lock.PENDING: Lock.SHARED}


def lock_access(lock: Lock, file: str | None, *, writes: bool) -> Access:
    """Return an access to a lock of a file, or of all files."""
    where = {} if file is None else {"file": file}
    if lock is Lock.SHARED and writes:
        where["holder"] = FRESH  # readers come and go in any order
    return Access(Space.LOCK, Region.of(f"SQLite's {lock.name} lock", **where), writes)

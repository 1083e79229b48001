"""What the statements of a unit show without any replay. The first pass of a narrowed run knows no more."""

from collections.abc import Hashable
from dataclasses import dataclass

from fencepost.storage.sql.summary import Verb
from fencepost.web.data.writes import Assignment, Use


@dataclass(frozen=True, kw_only=True)
class TracedUnit:
    """A unit that has used the database in its test."""

    test: str
    endpoint: str
    path: Hashable
    """A value that is equal for two writing units if one stands in for the other."""
    writes: frozenset[Use] = frozenset()
    tables: frozenset[str] = frozenset()
    """The tables that it reads or writes, in lower case."""
    assignments: frozenset[Assignment] = frozenset()
    locks: tuple[Use, ...] = ()
    """The locks that it asks for, or takes by changing rows, in their order. The former have ``Verb.SELECT``."""
    queries: int = 0
    """The number of its different reads and writes."""
    is_refused: bool = False
    """Whether it was meant to write, but has not."""
    is_meant_to_read: bool = False
    is_discovered: bool = False
    may_be_partner: bool = False
    may_be_reader: bool = False
    can_be_replayed: bool = True
    """False if it has failed in its test, or if its statements show an obstacle."""
    is_affected: bool = True
    is_recorded: bool = False
    """Whether its test has run with checkpoints."""

    def written(self, *verbs: Verb) -> set[str]:
        """Return the tables that it writes, in lower case. ``verbs`` narrows the statements that count."""
        return {use.table.lower() for use in self.writes if not verbs or use.verb in verbs}

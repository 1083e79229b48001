"""Decides which steps commute, from their footprints and from what earlier executions have shown."""

from collections.abc import Iterable
from typing import NamedTuple

from fencepost.schedules.clock import ClockOrder
from fencepost.schedules.executions import Execution, Wait
from fencepost.schedules.footprints import ANY_NAME, FRESH, OPAQUE, Access, Footprint, Region, Space, conflicts


class _OrderRead(NamedTuple):
    """A read that can tell the order of the rows which agree in these columns, such as the lines of one invoice."""

    name: str
    columns: frozenset[str]


_ANY_ORDER = _OrderRead(ANY_NAME, frozenset())


class Independence:
    """The independence relation of one set of actors. It only ever shrinks.

    Without ``reduces``, no two steps commute, so that a search is brute force. Pass ``order_is_read`` if something
    outside of the actors looks at the order of all rows.
    """

    def __init__(self, *, reduces: bool = True, order_is_read: bool = False) -> None:
        self.reduces = reduces
        self._order_reads = {_ANY_ORDER} if order_is_read else set()
        self._clock = ClockOrder()
        self._stable_values = {FRESH}
        self._last_values: set[str] = set()

    @property
    def revision(self) -> object:
        """Changes whenever steps turn out to be dependent that were not before. A search must then start over."""
        return (self.reduces, len(self._order_reads), self._clock.revision)

    def are_dependent(self, one: Footprint, other: Footprint) -> bool:
        """Return False only if two steps of the same execution commute."""
        if not self.reduces or OPAQUE in one or OPAQUE in other or self._clock.are_dependent(one, other):
            return True
        return any(self._is_observable(*pair) for pair in conflicts(one, other))

    def portable(self, footprint: Footprint) -> Footprint:
        """Return a footprint that also holds in other executions, in which random values such as tokens differ."""
        return frozenset(access._replace(region=self._without_volatile_values(access.region)) for access in footprint)

    def learn_from(self, execution: Execution) -> None:
        """Take account of an execution that has just run."""
        if execution.is_recalled:  # its random values would seem to be stable
            return
        footprints = [step.footprint for step in execution.steps]
        self.learn(footprints)

        values = {value for footprint in footprints for access in footprint for _, value in access.region.where}
        self._stable_values |= values & self._last_values
        self._last_values = values

        if any(action.wait is Wait.HIDDEN for action in execution.actions):
            self.reduces = False  # no footprint says which steps take and release that lock

    def learn(self, footprints: Iterable[Footprint]) -> None:
        """Take note of the regions whose order these steps read. They need not be steps of an actor.

        Until its order is first read, nothing can tell how writes to a region were ordered. So a search that ignores
        their order still reaches that first read.
        """
        for footprint in footprints:
            self._clock.learn(footprint)
            for access in footprint:
                assert access.space is not Space.UNKNOWN or access == OPAQUE, "an unknown access is not OPAQUE"
                assert access.space is not Space.CLOCK or not access.writes, "an access writes the clock"
                if access == OPAQUE or (access.space is Space.ORDER and not access.writes):
                    columns = frozenset(column for column, _ in access.region.where)
                    self._learn_order_read(_OrderRead(access.region.name, columns))

    def _learn_order_read(self, read: _OrderRead) -> None:
        if not any(
            known.name in (ANY_NAME, read.name) and known.columns <= read.columns for known in self._order_reads
        ):
            self._order_reads.add(read)

    def _is_observable(self, one: Access, other: Access) -> bool:
        if one.space is not Space.ORDER:
            return True
        for read in self._order_reads:
            table = Region(read.name)
            reads_both = table.overlaps(one.region) and table.overlaps(other.region)
            if reads_both and one.region.only(read.columns).overlaps(other.region):
                return True
        return False

    def _without_volatile_values(self, region: Region) -> Region:
        where = frozenset((column, value) for column, value in region.where if value in self._stable_values)
        return Region(region.name, where)

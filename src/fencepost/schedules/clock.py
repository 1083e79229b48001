"""Decides when it matters which of two steps has read the clock first.

Nearly every write reads the clock, for a column such as ``created_at``. If all of them conflicted, little would be left
of the reduction. But their order shows only if a query compares a column that one of them has stored a time in::

    INSERT INTO event (created) VALUES (now())           -- its time is compared,
    UPDATE sync SET since = now()                        -- so it races with any other reading,
    SELECT * FROM event WHERE created > '<since>'        -- even if that one comes back as a literal

So footprints record each reading and each comparison, and the relation learns which readings are compared. Until the
first comparison, nothing can tell their order. So a search that ignores it still reaches that comparison.
"""

from collections.abc import Iterable
from enum import StrEnum

from fencepost.schedules.footprints import Access, Footprint, Region, Space


class TimeUse(StrEnum):
    """What a step does with the times in a column. It is the name of a region in ``Space.CLOCK``."""

    SERVER_READING = "(reads the server's clock)"
    CLIENT_READING = "(reads the client's clock)"
    """The next request stores a time, which the actor may just have taken."""
    BEGINNING = "(begins a transaction)"
    """This reads the server's clock, too. Only later steps show whether that time is used, and for which column."""
    TRANSACTION_TIME = "(uses the time of the beginning)"
    COMPARISON = "(compares times)"
    SORT = "(sorts by times)"
    """It reveals only the server's readings. The order of the client's is taken to be that of the rows.

    Applications sort by the time of creation everywhere, and an ORM writes that time again with each save.
    """

    def of(self, column: str | None = None) -> Region:
        """Return the region for this use of a column, or of any column."""
        return Region(self) if column is None else Region.of(self, column=column)


def clock_accesses(regions: Iterable[Region]) -> set[Access]:
    return {Access(Space.CLOCK, region, writes=False) for region in regions}


class ClockOrder:
    """The part of ``Independence`` that concerns the clock. It only ever finds more steps dependent."""

    def __init__(self) -> None:
        self._uses: set[Region] = set()
        self._readings = {TimeUse.SERVER_READING.of(), TimeUse.CLIENT_READING.of()}
        self._compared: set[Region] = set()

    @property
    def revision(self) -> int:
        return len(self._compared) + len(self._readings) if self._compared else 0

    def learn(self, footprint: Footprint) -> None:
        uses = _uses_in(footprint)
        if uses <= self._uses:
            return
        self._uses |= uses
        for use in self._uses:
            if use.name == TimeUse.TRANSACTION_TIME:
                self._readings.add(TimeUse.BEGINNING.of())
            if self._is_compared(use):
                self._compared.add(TimeUse.BEGINNING.of() if use.name == TimeUse.TRANSACTION_TIME else use)

    def are_dependent(self, one: Footprint, other: Footprint) -> bool:
        """Return whether both steps read the clock, and one of the two times is compared."""
        if not self._compared:
            return False
        mine = _uses_in(one)
        theirs = _uses_in(other)
        both_read = _overlap(mine, self._readings) and _overlap(theirs, self._readings)
        return both_read and _overlap(mine | theirs, self._compared)

    def _is_compared(self, use: Region) -> bool:
        if use.name in (TimeUse.SERVER_READING, TimeUse.TRANSACTION_TIME):
            return _overlap([Region(TimeUse.COMPARISON, use.where), Region(TimeUse.SORT, use.where)], self._uses)
        return use.name == TimeUse.CLIENT_READING and _overlap([Region(TimeUse.COMPARISON, use.where)], self._uses)


def _uses_in(footprint: Footprint) -> set[Region]:
    return {access.region for access in footprint if access.space is Space.CLOCK}


def _overlap(regions: Iterable[Region], others: set[Region]) -> bool:
    return any(region.overlaps(other) for region in regions for other in others)

"""Tells the times that the code computes from stored data, which are compared, from those that come from the clock.

Each replay reads the clock at a slightly different moment, so a time is by default compared only by whether it is set.
A column holds *dates* instead, which are values like any other, if a run has shown one of these:

- Two times in it are further apart than any readings of the clock explain. Two renewals in a row store a later end of
  the subscription than one does, even if the first one counts from now.
- A time in it stays the same if the request runs later.

Even a date may include a reading, as ``max(now, paid_until) + 30 days`` does. So the dates of a column are grouped:
each gets the name of an earlier one from which only the duration of their runs may separate it. A slow machine merges
more dates, and so cannot cause a false alarm. A column in which two runs of one schedule disagree, as with random
jitter, is compared only by whether it is set.

The requests of a pair have the clocks of their own tests, between which pytest may have waited for minutes. So two
times are also in one group if just that pause separates them. That applies only to clocks near the real time. The
distance between two clocks that are frozen on other days is no pause: it may well be the 30 days that a race loses.
"""

import contextlib
import datetime as dt
import re
from collections import Counter, defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from fencepost.base.values import TIMESTAMP
from fencepost.races.observations import Observation, TableRow
from fencepost.races.volatility import Place, times_in
from fencepost.storage.sql.catalog import Catalog
from fencepost.web.data.footprints import Column
from fencepost.web.data.recordings import Clock
from fencepost.web.execution.changes import TIME, column_of

MIN_DISTANCE_S = 20
"""Closer times count as one date. A jitter that is large enough to reach this hardly ever passes for steady."""
ROUNDING_S = 1
"""How far two runs of one schedule may disagree, since code may store whole seconds."""
MINUTE_S = 60
MAX_WAIT_S = 6 * 60 * MINUTE_S
"""Longer than a request waits for its examination. A clock that is further from the real time was set by its test."""

_TIME = re.compile(rf"<now[^>]*>|{TIMESTAMP}")


class _Written(NamedTuple):
    """A time that a run has stored. All values are in seconds."""

    value: float
    ended: float
    """When the run ended, on the clock of the database."""
    span: float
    """How far the clocks of its replays have advanced."""

    def distance_to(self, other: _Written) -> float:
        """Return how far two times are apart, if they were taken from the same clock.

        The clock of a replay starts at the same time in each run, but that of the database goes on.
        """
        difference = self.value - other.value
        return min(abs(difference), abs(difference - (self.ended - other.ended)))

    def may_equal(self, other: _Written, tolerance: float) -> bool:
        are_whole_minutes = self.value % MINUTE_S == other.value % MINUTE_S == 0  # the code may cut off the seconds
        slack = max(self.span, other.span) + (MINUTE_S if are_whole_minutes else tolerance)
        return self.distance_to(other) <= slack


class Dates:
    """The times that the runs on one testbed have stored."""

    def __init__(self, catalog: Catalog) -> None:
        self.deadlines: set[Column] = set()
        """The columns that an update sets to another time than the present, such as ``now + 2 days``."""
        self.clocks: set[float] = set()
        """The times at which the clocks of the requests start."""
        self._tables = catalog.tables
        self._groups: defaultdict[Column, list[_Written]] = defaultdict(list)
        """The first time of each group."""
        self._firsts: dict[tuple[Column, float], float] = {}
        """For each time, the first one of its group."""
        self._fixed: set[Column] = set()
        self._unsteady: set[Column] = set()

    def add(self, observation: Observation) -> bool:
        """Group the times of a run, and return whether a group is new. Call this before its rows are compared."""
        has_new_group = False
        real_clocks = [clock for clock in self.clocks if abs(observation.time - clock) < MAX_WAIT_S]
        pauses = {0, *(one - other for one in real_clocks for other in real_clocks)}
        for column, times in self._written_in(observation).items():
            groups = self._groups[column]
            for time in times:
                shifted = [time._replace(value=time.value + pause) for pause in pauses]
                near = [first for first in groups if any(each.may_equal(first, MIN_DISTANCE_S) for each in shifted)]
                first = min(near, key=time.distance_to, default=time)
                if first is time:
                    groups.append(time)
                    has_new_group = True
                self._firsts.setdefault((column, time.value), first.value)
        return has_new_group

    def learn(self, one: Observation, other: Observation) -> None:
        """Take note of the columns in which two runs of one schedule disagree."""
        theirs = self._written_in(other)
        for column, times in self._written_in(one).items():
            pairs = zip(times, theirs.get(column, ()), strict=False)
            if not all(time.may_equal(repeated, ROUNDING_S) for time, repeated in pairs):
                self._unsteady.add(column)

    def learn_fixed(self, one: Observation, later: Observation) -> None:
        """Take note of the columns in which a run whose clock is ahead has stored the same times."""
        theirs = self._written_in(later)
        for column, times in self._written_in(one).items():
            if [time.value for time in times] == [time.value for time in theirs.get(column, ())]:
                self._fixed.add(column)

    def learn_deadlines(self, observation: Observation, clock: Clock) -> bool:
        """Add to ``deadlines``, and return whether the run has set any. Only those may turn out to be dates."""
        now = (clock.time, clock.time + clock.utc_offset, observation.time)
        readings = [_Written(each, observation.time, 0) for each in now]
        updated = {row.table for row in observation.removed}
        found = {
            column
            for column, times in self._written_in(observation).items()
            for time in times
            if column[0] in updated and not any(time.may_equal(reading, MIN_DISTANCE_S) for reading in readings)
        }
        self.deadlines |= found
        return bool(found)

    def respell(self, place: Place, text: str, masked: str) -> str:
        """Replace each time in a masked text with the name of its date, or else with ``TIME``."""
        column = (str(place.owner), column_of(place.path))
        has_dates = (column in self._fixed or len(self._groups.get(column, ())) > 1) and column not in self._unsteady
        values = times_in(text) if has_dates else []
        if not values or len(values) != len(_TIME.findall(masked)):
            return _TIME.sub(TIME, masked)
        names = (_name_of(self._firsts.get((column, value), value)) for value in values)
        return _TIME.sub(lambda _: next(names), masked)

    def _written_in(self, observation: Observation) -> dict[Column, list[_Written]]:
        """Return the times that each column has gained, in ascending order."""
        gained = self._times_in(observation.added) - self._times_in(observation.removed)
        written = defaultdict(list)
        for column, value in sorted(gained.elements()):
            written[column].append(_Written(value, observation.time, observation.time - observation.started))
        return written

    def _times_in(self, rows: Iterable[TableRow]) -> Counter[tuple[Column, float]]:
        return Counter(
            ((row.table, column), value)
            for row in rows
            for column, text in zip(self._tables[row.table].stored_columns, row.values, strict=True)
            for value in times_in(text or "")
        )


def _name_of(seconds: float) -> str:
    with contextlib.suppress(OverflowError, ValueError):  # a time zone may move the last day out of the year 9999
        return dt.datetime.fromtimestamp(int(seconds), dt.UTC).isoformat(" ").removesuffix("+00:00")
    return str(seconds)

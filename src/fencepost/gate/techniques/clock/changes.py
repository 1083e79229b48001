"""The changes of the clock that are tried, and the steady clocks with which each is compared."""

from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta, timezone
from typing import Self

from fencepost.gate.engine.calling import TIME_BETWEEN_CALLS_S
from fencepost.gate.violations.timeline import ClockChange

HOUR_S = 3600
PAUSE_S = 0.1
SAME_MILLISECOND_S = TIME_BETWEEN_CALLS_S - 0.000037
"""Makes the clock show the millisecond of the previous call again, but not its microsecond, which would take luck."""
FIVE_WEEKS_S = 35 * 24 * HOUR_S
"""The distance of a steady clock: the weekday is the same, and so is the position within any usual time window."""
OTHER_MINUTE_AND_SECOND_S = 423.02
NOON = datetime(2035, 1, 17, 12, 30, 35, tzinfo=UTC).timestamp()
"""No minute, hour or day begins near this time."""
NEW_PERIODS = (datetime(2035, 1, 1, tzinfo=UTC).timestamp(), datetime(2035, 10, 1, tzinfo=UTC).timestamp())
"""At each of these times, a new day, week, month and quarter begin."""


@dataclass(frozen=True, kw_only=True)
class ClockPlan:
    """What the clock does between two calls: it pauses around ``instant``, and is then set back."""

    instant: float
    zone: str = "UTC"
    pause_s: float = PAUSE_S
    set_back_s: float = 0
    later_pause_s: float = 0
    """How much time passes before the final state is read."""
    change: ClockChange | None = None
    """None for a steady clock."""

    def steady(self, shift_s: float) -> Self:
        """Return the plan without its change, at another time."""
        return replace(self, instant=self.instant + shift_s, set_back_s=0, change=None)

    @property
    def controls(self) -> tuple[Self, Self]:
        """Two steady clocks. One shows the times of day before the change, and the other those after it.

        So a result that merely shows the time, or depends on the hour, differs between the two.
        """
        if self.change is ClockChange.SET_BACK:
            return self.steady(-FIVE_WEEKS_S - self.set_back_s), self.steady(FIVE_WEEKS_S + OTHER_MINUTE_AND_SECOND_S)
        return self.steady(-FIVE_WEEKS_S), self.steady(FIVE_WEEKS_S)


@dataclass(frozen=True)
class Zone:
    """A time zone, with the local times at which its daylight saving time begins and ends."""

    name: str
    standard_offset_h: int
    begins: str
    ends: str

    @property
    def plans(self) -> list[ClockPlan]:
        begins = _timestamp(self.begins, self.standard_offset_h)
        ends = _timestamp(self.ends, self.standard_offset_h + 1)
        ending = ClockPlan(instant=ends, zone=self.name, change=ClockChange.DST_ENDS)
        return [
            ClockPlan(instant=begins, zone=self.name, change=ClockChange.DST_BEGINS),
            ending,
            replace(ending, pause_s=HOUR_S - SAME_MILLISECOND_S),  # the same local time occurs twice
        ]


ZONES = (
    Zone("Europe/Berlin", 1, begins="2035-03-25 02:00", ends="2035-10-28 03:00"),  # all of Europe changes at once
    Zone("America/New_York", -5, begins="2035-03-11 02:00", ends="2035-11-04 02:00"),
    Zone("America/Chicago", -6, begins="2035-03-11 02:00", ends="2035-11-04 02:00"),
    Zone("America/Denver", -7, begins="2035-03-11 02:00", ends="2035-11-04 02:00"),
    Zone("America/Los_Angeles", -8, begins="2035-03-11 02:00", ends="2035-11-04 02:00"),
    Zone("Australia/Sydney", 10, begins="2035-10-07 02:00", ends="2035-04-01 03:00"),
    Zone("Pacific/Auckland", 12, begins="2035-09-30 02:00", ends="2035-04-01 03:00"),
)
"""Code that names a zone is affected only at that zone's instants. The first one also serves for the local zone."""

STEPS_BACK = (
    ClockPlan(instant=NOON, set_back_s=HOUR_S, change=ClockChange.SET_BACK),
    ClockPlan(instant=NOON, set_back_s=PAUSE_S + SAME_MILLISECOND_S, change=ClockChange.SET_BACK),
    # Code that ignores rows from the future shows their incorrect order only when the clock has reached them again.
    ClockPlan(instant=NOON, set_back_s=HOUR_S, later_pause_s=HOUR_S + 60, change=ClockChange.SET_BACK),
)


def _timestamp(local_time: str, offset_h: int) -> float:
    return datetime.fromisoformat(local_time).replace(tzinfo=timezone(timedelta(hours=offset_h))).timestamp()

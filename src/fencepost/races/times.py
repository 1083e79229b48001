"""Compares the times that a mask has rounded to the hour, so that only the reading of the clock stays hidden.

A time that varies from run to run is a reading of the clock plus a term. The reading is not known, but it was taken
while the execution ran, and that bounds the term::

    an execution from 100.0 to 100.2 stores 160.1    the term is between 59.9 and 60.1
    an execution from 205.0 to 212.0 stores 270.0    between 58 and 65, which may be the same term
    an execution from 300.0 to 300.2 stores 330.1    between 29.9 and 30.1, so an extension is lost

A slow machine only widens the bounds, so it cannot cause a false alarm. An offset of the server's clock, or a time
zone, is the same in each term. A place in which two runs of one schedule disagree about the term, as with random
jitter, is left to its mask.
"""

from collections.abc import Collection, Iterator
from typing import NamedTuple

from fencepost.races.normalization import Normalizer
from fencepost.races.observations import Observation
from fencepost.races.volatility import Place, times_in

COARSE_ROUNDING_S = 1.0
"""How far rounding may have moved two times apart, if one is a whole second."""
FINE_ROUNDING_S = 0.1
"""The same for other times. It also covers a clock that is cached or being adjusted."""
MARGIN = 3
"""Only this many times the rounding is a race. Jitter of that size exceeds the rounding in most serial runs, too."""

_MICROSECONDS_PER_S = 1_000_000
_MICROSECONDS_PER_MS = 1_000


class Time(NamedTuple):
    """A time in a row or a result, with the bounds of its execution. All are in seconds since the epoch."""

    value: float
    started: float
    ended: float

    @property
    def min_term(self) -> float:
        return self.value - self.ended

    @property
    def max_term(self) -> float:
        return self.value - self.started


class Mismatch(NamedTuple):
    """Two times in the same place of two executions that no readings of the clock can make equal."""

    place: Place
    actual: Time
    expected: Time


class Times:
    """Compares the masked times of executions that have the same state."""

    def __init__(self, normalizer: Normalizer) -> None:
        self._normalizer = normalizer
        self._unsteady: set[Place] = set()

    def learn(self, one: Observation, other: Observation) -> None:
        """Take note of the places in which two executions of one schedule disagree."""
        mismatches = self._mismatches(one, other, one.results, margin=1)
        self._unsteady.update(mismatch.place for mismatch in mismatches)

    def mismatch(self, observation: Observation, reference: Observation, actors: Collection[int]) -> Mismatch | None:
        """Return the first mismatch in the rows, or in the results of these actors."""
        return next(self._mismatches(observation, reference, actors, margin=MARGIN), None)

    def _mismatches(
        self, one: Observation, other: Observation, actors: Collection[int], margin: int
    ) -> Iterator[Mismatch]:
        ours = self._normalizer.masked_times(one, other, actors)
        theirs = self._normalizer.masked_times(other, one, actors)
        stored = _stored_fractions(one, other) if ours else set()
        for slot, values in ours.items():
            if slot.place in self._unsteady:
                continue
            # Rows that only their times tell apart share a slot. The nth time in it has the bounds of the nth term.
            for value, other_value in zip(sorted(values), sorted(theirs.get(slot, ())), strict=False):
                actual = Time(value, one.started, one.time)
                expected = Time(other_value, other.started, other.time)
                if not _may_agree(actual, expected, stored, margin):
                    yield Mismatch(slot.place, actual, expected)


def _may_agree(one: Time, other: Time, stored_fractions: Collection[int], margin: int) -> bool:
    if one.value == other.value:
        return True
    fractions = [_microseconds(one.value), _microseconds(other.value)]
    if any(fraction in stored_fractions for fraction in fractions):
        return False
    rounding = COARSE_ROUNDING_S if 0 in fractions else FINE_ROUNDING_S
    gap = max(one.min_term - other.max_term, other.min_term - one.max_term)
    return gap <= margin * rounding


def _stored_fractions(one: Observation, other: Observation) -> set[int]:
    """Return the microseconds by which to recognize a time that is computed from a changed row, and not from the clock.

    If the seed has 12:00:30.123456, then 12:01:00.123456 is an extension of that, however close it is to ``now + 60``.
    Whole milliseconds are too often equal by chance.
    """
    cells = [cell for row in one.removed + other.removed for cell in row.values if cell]
    fractions = {_microseconds(value) for cell in cells for value in times_in(cell)}
    return {fraction for fraction in fractions if fraction % _MICROSECONDS_PER_MS}


def _microseconds(seconds: float) -> int:
    return round(seconds * _MICROSECONDS_PER_S) % _MICROSECONDS_PER_S

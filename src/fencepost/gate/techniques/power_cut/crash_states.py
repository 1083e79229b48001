"""Choose which of the states that a power loss could leave are worth checking.

There are exponentially many, so the extreme ones are enumerated, and the rest are sampled at random.
"""

from collections.abc import Iterator
from random import Random

from fencepost.gate.techniques.power_cut.simulator import SimulatedDisk
from fencepost.gate.techniques.power_cut.units import BEFORE_ALL_CHANGES, Cutoffs, Sector, Tick, Unit, Write


def crash_states(disk: SimulatedDisk, random: Random, *, samples: int, brief: bool = False) -> Iterator[Cutoffs]:
    """Yield states that a power loss could leave now: first the extreme ones, then ``samples`` random ones.

    ``brief`` leaves out the states that single out one sector or one change. Different states may have the same files.
    The disk must not change during the iteration.
    """
    unsynced = _UnsyncedUnits(disk)
    yield {}
    single_units = unsynced.metadata if brief else [*unsynced.metadata, *unsynced.sectors]
    for unit in single_units:
        yield {unit: BEFORE_ALL_CHANGES}
    yield unsynced.cut_all_at(BEFORE_ALL_CHANGES)
    if not brief:
        for tick in disk.ticks_since_sync():
            yield from unsynced.single_out_tick(tick)
        for sector in sorted(unsynced.sectors):
            yield {other: BEFORE_ALL_CHANGES for other in unsynced.sectors if other != sector}
    if unsynced.writes:
        for _ in range(samples):
            yield unsynced.cut_at_random(random)


class _UnsyncedUnits:
    """The units of a disk that have unsynced writes, in the order of their first such write."""

    def __init__(self, disk: SimulatedDisk) -> None:
        self.last_tick = disk.tick
        self.writes: dict[Unit, list[Write]] = {}
        for write in disk.unsynced_writes():
            self.writes.setdefault(write.unit, []).append(write)
        self.sectors = [unit for unit in self.writes if isinstance(unit, Sector)]
        self.metadata: list[Unit] = [unit for unit in self.writes if not isinstance(unit, Sector)]

    def cut_all_at(self, tick: Tick) -> dict[Unit, Tick]:
        return dict.fromkeys(self.writes, tick)

    def cut_at_random(self, random: Random) -> Cutoffs:
        cutoffs = {}
        for unit, writes in self.writes.items():
            ticks = [write.tick for write in writes]
            cutoffs[unit] = random.choice([BEFORE_ALL_CHANGES, *ticks])
        return cutoffs

    def single_out_tick(self, tick: Tick) -> Iterator[Cutoffs]:
        """Yield the states that keep all changes up to this tick, all but the change at this tick, or only that one."""
        yield self.cut_all_at(tick)

        changed = [unit for unit, writes in self.writes.items() if any(write.tick == tick for write in writes)]
        without_tick = dict.fromkeys(changed, tick - 1)
        only_tick = self.cut_all_at(BEFORE_ALL_CHANGES) | dict.fromkeys(changed, tick)
        # Metadata decides whether a sector can be read at all, so try each state with all of it and with none.
        for metadata_cutoff in (self.last_tick, BEFORE_ALL_CHANGES):
            metadata = dict.fromkeys(self.metadata, metadata_cutoff)
            yield without_tick | metadata
            yield only_tick | metadata

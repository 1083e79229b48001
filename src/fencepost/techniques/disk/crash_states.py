"""Choose which of the states that a power loss could leave are worth checking.

There are exponentially many, so the extreme ones are enumerated, and the rest are sampled at random.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from random import Random

from fencepost.techniques.disk.losses import (
    AllUnsyncedLost,
    ChangeLost,
    LaterChangesLost,
    Loss,
    NameLost,
    NameOperation,
    NothingLost,
    OtherChangesLost,
    OtherSectorsLost,
    RandomPartLost,
    UnitLost,
)
from fencepost.techniques.disk.simulator import SimulatedDisk
from fencepost.techniques.disk.units import Cutoffs, NameWrite, Sector, Tick, Unit, Write

BEFORE_ALL_CHANGES: Tick = 0
"""The cutoff with which a unit keeps its synced value."""


@dataclass(frozen=True)
class CrashState:
    """One outcome of a power loss. ``SimulatedDisk.after_power_loss(cutoffs)`` returns its files."""

    loss: Loss
    cutoffs: Cutoffs


def crash_states(disk: SimulatedDisk, random: Random, *, samples: int, brief: bool = False) -> Iterator[CrashState]:
    """Yield states that a power loss could leave now: first the extreme ones, then ``samples`` random ones.

    ``brief`` leaves out the states that single out one sector or one change. Different states may have the same files.
    The disk must not change during the iteration.
    """
    unsynced = _UnsyncedUnits(disk)
    yield CrashState(NothingLost(), {})
    single_units = unsynced.metadata if brief else [*unsynced.metadata, *unsynced.sectors]
    for unit in single_units:
        yield unsynced.lose_unit(unit)
    yield CrashState(AllUnsyncedLost(), unsynced.cut_all_at(BEFORE_ALL_CHANGES))
    if not brief:
        for tick in disk.ticks_since_sync():
            yield from unsynced.single_out_tick(tick)
        for sector in sorted(unsynced.sectors):
            yield unsynced.lose_other_sectors(sector)
    if unsynced.writes:
        for number in range(samples):
            yield CrashState(RandomPartLost(number), unsynced.cut_at_random(random))


class _UnsyncedUnits:
    """The units of a disk that have unsynced writes, in the order of their first such write."""

    def __init__(self, disk: SimulatedDisk) -> None:
        self.disk = disk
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

    def lose_unit(self, unit: Unit) -> CrashState:
        write = self.writes[unit][-1]
        loss: Loss
        if isinstance(write, NameWrite):
            loss = self._name_lost(write)
        else:
            loss = UnitLost(write.unit, self.disk.path_of(write.unit.file))
        return CrashState(loss, {unit: BEFORE_ALL_CHANGES})

    def lose_other_sectors(self, sector: Sector) -> CrashState:
        loss = OtherSectorsLost(sector, self.disk.path_of(sector.file))
        return CrashState(loss, {other: BEFORE_ALL_CHANGES for other in self.sectors if other != sector})

    def single_out_tick(self, tick: Tick) -> Iterator[CrashState]:
        """Yield the states that keep all changes up to this tick, all but the change at this tick, or only that one."""
        last_tick = self.disk.tick
        yield CrashState(LaterChangesLost(tick, last_tick), self.cut_all_at(tick))

        changed = [unit for unit, writes in self.writes.items() if any(write.tick == tick for write in writes)]
        without_tick = dict.fromkeys(changed, tick - 1)
        only_tick = self.cut_all_at(BEFORE_ALL_CHANGES) | dict.fromkeys(changed, tick)
        # Metadata decides whether a sector can be read at all, so try each state with all of it and with none.
        for metadata_cutoff in (last_tick, BEFORE_ALL_CHANGES):
            metadata = dict.fromkeys(self.metadata, metadata_cutoff)
            yield CrashState(ChangeLost(tick, last_tick), without_tick | metadata)
            yield CrashState(OtherChangesLost(tick, last_tick), only_tick | metadata)

    def _name_lost(self, write: NameWrite) -> NameLost:
        added = [name for name, file in write.updates.items() if file is not None]
        removed = [name for name, file in write.updates.items() if file is None]
        if not removed:
            return NameLost(NameOperation.CREATE, self.disk.path_of_name(added[0]))
        operation = NameOperation.RENAME if added else NameOperation.DELETE
        return NameLost(operation, self.disk.path_of_name(removed[0]))

"""What a power cut can leave on a disk: all that was synced, and any part of the changes since then.

A *unit* is what a disk writes whole: a sector of a file, its size, its permissions, or one change of names. After a
power cut, each unit has its synced value or one that it got later, whatever the others have. Only where two changes
concern the same name, the later one is never there alone. Where a file has grown, its sectors are zero until they are
written. Times are always the latest ones.
"""

import math
import os
import random
import stat
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

from fencepost.storage.files import Image, Kept

SECTOR = 512
PAGE = 4096  # Linux writes back whole pages; where they are larger, more is synced than this assumes
SIZE, MODE = -1, -2  # they take the place of a sector's offset in the units of a file's size and of its permissions
NAMES = 0  # takes the place of a file's number in the units of names
STORAGE = 1  # the number of the folder that a power cut is about
TICK_NS = 1000
"""Each change is so much later than the one before: less would be lost in the seconds that ``getmtime`` returns."""

Unit = tuple[int, int]
"""The number of a file, and an offset in it; or ``NAMES``, and the time of the change."""
Reached = Mapping[Unit, float]
"""Up to which time the changes of a unit have reached the disk; if it is not named, all have."""
Name = tuple[int, str]
"""The number of a folder, and a name in it."""


class Pending(NamedTuple):
    """What a unit has been since this time: a number, the bytes of a sector, or for what some names stand.

    A change that is ``synced`` is on every disk. It stays in the list because its order among the others matters.
    """

    time: int
    unit: Unit
    value: Any
    synced: bool = False


class Disk:
    """Files, folders and symbolic links are numbers, as one name can stand for one after another. Time is the number of
    changes since ``began_ns``.

    ``safe`` has them as they were synced, ``seen`` as programs see them. In the same way, ``names`` were synced, and
    programs see those of ``now``. ``pending`` has the changes from the one to the other, in their order.
    """

    def __init__(self, began_ns: int = 0) -> None:
        self.time, self.began_ns = 0, began_ns
        self.names: dict[Name, int | None] = {}
        self.now = dict(self.names)
        self.safe = {STORAGE: Kept(stat.S_IFDIR, b"", began_ns, STORAGE)}
        self.seen = dict(self.safe)
        self.changed: dict[int, int] = {}
        self.pending: list[Pending] = []
        self.labels = {STORAGE: ""}

    def apply(self, what: str, arguments: tuple[Any, ...]) -> None:
        """A change, by the name of its method; that a call has returned changes nothing."""
        if what != "returned":
            getattr(self, what)(*arguments)

    def see(self, kept: Kept) -> None:
        """From now on, programs see this file, folder or link so. A new one has no name yet, and a file was empty."""
        number, new = kept.number, kept.content
        if number not in self.seen:
            self.safe[number] = self.seen[number] = kept if stat.S_ISLNK(kept.mode) else kept._replace(content=b"")
            self.labels[number] = "a file without a name"
        old, self.seen[number] = self.seen[number], kept
        self.time += 1
        if old.mode != kept.mode:
            self.pending.append(Pending(self.time, (number, MODE), kept.mode))
        if old.content == new:
            return
        self.touch(number)
        if len(old.content) != len(new):
            self.pending.append(Pending(self.time, (number, SIZE), len(new)))
        for at in range(0, len(new), SECTOR):
            if old.content[at : at + SECTOR] != (sector := new[at : at + SECTOR]):
                self.pending.append(Pending(self.time, (number, at), sector.ljust(SECTOR, b"\0")))

    def name(self, names: Mapping[Name, int | None]) -> None:
        """From now on, these names stand for these files, or for none."""
        self.time += 1
        self.pending.append(Pending(self.time, (NAMES, self.time), names))
        self.now |= names
        for (folder, name), number in names.items():
            self.touch(folder)
            if number:
                self.changed.setdefault(number, self.changed[folder])
                self.labels[number] = os.path.join(self.labels[folder], name)

    def touch(self, file: int, changed_ns: int | None = None) -> None:
        """It was changed now, or is said to have been changed then."""
        self.changed[file] = self.began_ns + self.time * TICK_NS if changed_ns is None else changed_ns

    def sync(self, file: int) -> None:
        """What is in the file is safe, or the changes of names in the folder."""
        self.safe[file] = self.seen[file]
        self.pending = [change for change in self.pending if change.unit[0] != file]
        self._settle(lambda names: any(folder == file for folder, _ in names))

    def sync_range(self, file: int, begin: int, end: int) -> None:
        """The pages that hold these bytes are safe, and so is the metadata that is needed to read them."""
        first_page = begin - begin % PAGE
        after_last_page = math.ceil(end / PAGE) * PAGE
        for index, change in enumerate(self.pending):
            changed_file, offset = change.unit
            if changed_file == file and (offset in (SIZE, MODE) or first_page <= offset < after_last_page):
                self.pending[index] = change._replace(synced=True)
        if all(change.synced for change in self.pending if change.unit[0] == file):
            self.sync(file)

    def sync_all(self) -> None:
        for file in self.seen:
            self.sync(file)

    def keep(self, name: Name) -> None:
        """What this name stands for is safe."""
        self._settle(lambda names: name in names)

    def _settle(self, is_safe: Callable[[Mapping[Name, int | None]], bool]) -> None:
        for change in self._renamed(lambda change: is_safe(change.value)):
            self.names |= change.value
            self.pending.remove(change)

    def _renamed(self, is_there: Callable[[Pending], bool]) -> list[Pending]:
        """The changes of names that are there, with the earlier ones of the same names, in their order."""
        found, concerned = list[Pending](), set[Name]()
        for change in reversed(self.pending):
            if change.unit[0] == NAMES and (is_there(change) or concerned & change.value.keys()):
                found.append(change)
                concerned |= change.value.keys()
        return found[::-1]

    def files(self, reached: Reached) -> Image:
        """What is in the folder, if of each unit all changes up to this time are on the disk."""
        names = dict(self.names)
        for change in self._renamed(lambda change: change.time <= reached.get(change.unit, math.inf)):
            names |= change.value
        image, folders = dict[str, Kept](), [(STORAGE, "")]
        for folder, where in folders:  # the list grows meanwhile
            for (inside, name), file in names.items():
                if file and inside == folder:
                    image[where + name] = kept = self._kept(file, reached)
                    folders += [(file, f"{where}{name}/")] if stat.S_ISDIR(kept.mode) else []
        return image

    def _kept(self, file: int, reached: Reached) -> Kept:
        mode, content, *_ = self.safe[file]
        size, data = len(content), bytearray(content)
        for time, unit, value, synced in self.pending:
            if unit[0] != file or (time > reached.get(unit, math.inf) and not synced):
                continue
            if unit[1] == MODE:
                mode = value
            elif unit[1] == SIZE:
                size, end = value, math.ceil(value / SECTOR) * SECTOR
                data = data[:end].ljust(end, b"\0")
            elif unit[1] < len(data):
                data[unit[1] : unit[1] + SECTOR] = value
        return Kept(mode, bytes(data[:size]), self.changed[file], file)

    def _label(self, change: Pending) -> str:
        """What is changed, for whoever reads a failure."""
        (file, at), names = change.unit, change.value
        if file == NAMES:
            gone = [name for name, number in names.items() if not number]
            folder, name = (gone or [*names])[0]
            what = "the new name" if not gone else "the new name of" if len(names) > len(gone) else "the deletion of"
            return f"{what} {os.path.join(self.labels[folder], name)}"
        what = {SIZE: "the size", MODE: "the permissions"}.get(at, f"the sector at {at}")
        return f"{what} of {self.labels[file]}"

    def cuts(self, chance: random.Random, drawn: int, *, few: bool = False) -> Iterator[tuple[str, Reached]]:
        """Power cuts: what is missing after each, in words, and what has reached the disk. The extreme ones come first,
        then so many that are drawn. ``few``: leave out those about a single sector, or a single change.
        """
        times, labels = defaultdict[Unit, list[int]](list), dict[Unit, str]()
        for change in self.pending:
            if not change.synced:
                times[change.unit].append(change.time)
                labels[change.unit] = self._label(change)
        small = {unit for unit in times if unit[0] == NAMES or unit[1] in (SIZE, MODE)}  # without them, a write is lost
        yield "nothing", {}
        for one in sorted(small if few else times, key=lambda unit: unit not in small):
            yield labels[one], {one: 0}
        yield "all that was not synced", dict.fromkeys(times, 0)
        for now in () if few else sorted({change.time for change in self.pending}):
            hit = [unit for unit, each in times.items() if now in each]
            yield f"all after change {now} of {self.time}", dict.fromkeys(times, now)
            for rest in (math.inf, 0):
                others = dict.fromkeys(small, rest)
                yield f"change {now} of {self.time}", dict.fromkeys(hit, now - 1) | others
                yield f"all but change {now} of {self.time}", dict.fromkeys(times, 0) | dict.fromkeys(hit, now) | others
        for one in () if few else sorted(times.keys() - small):
            yield f"all but {labels[one]}", dict.fromkeys(times.keys() - small - {one}, 0)
        for number in range(drawn if times else 0):
            yield f"a random part, number {number}", {unit: chance.choice([0, *each]) for unit, each in times.items()}

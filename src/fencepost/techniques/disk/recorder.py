"""Shows what a process changes on its disk. It stands still after each system call that may change something, and a
look at its files says what has become of them. Only a sync cannot be seen there.
"""

import itertools
import os
import re
import signal
import stat
from collections.abc import Iterable, Iterator, Mapping
from glob import glob
from pathlib import Path
from typing import Any

from fencepost.drivers import file_times
from fencepost.engine.process import Process
from fencepost.errors import Unsupported
from fencepost.storage.files import Files, Kept
from fencepost.techniques.disk import strace
from fencepost.techniques.disk.simulator import STORAGE, Disk, Name

NO_STOPS = ("read", "pread", "copy", "splice", "fallocate")
"""The first two change nothing. The others would begin again after a stop, for ever: the next stop shows their work."""
CALLS = [*(name for name, kind in strace.KINDS.items() if kind not in NO_STOPS), "sync", "msync", "io_uring_enter"]
STOP = ("-e", f"inject={','.join(f'?{name}' for name in CALLS)}:signal=SIGSTOP", "-e", "signal=SIGSTOP")
OPTIONS = ("-o", "/dev/stdout", "-y", "-s0", *STOP)
"""What ``strace.traced`` needs, so that the process stands still after each of them."""
OVER = "over"
"""What a process says when it changes nothing more; whatever it says before means that a call has returned."""
DESCRIPTOR = re.compile(r"(\d+)<")
WRITTEN = re.compile(r"\) += ([1-9]\d*)")
OFFSET = re.compile(r'(?:""(?:\.\.\.)?|\]), \d+, (\d+)')
"""In the arguments of ``pwrite64`` and ``pwritev``, after the data and their count. -1 means the file position."""
Change = tuple[str, tuple[Any, ...]]
"""The name of a method of ``Disk``, and its arguments; or "returned"."""


class Watcher:
    """``changes``: all that were made in the folder, in their order. ``disk`` has them. ``numbers``: by the number that
    the kernel gives to a file, a folder or a link, the one that it has on the disk.
    """

    def __init__(self, folder: Path) -> None:
        state = folder.stat()
        self.folder, self.disk, self.changes = folder, Disk(state.st_mtime_ns), list[Change]()
        self.device, self.numbers = state.st_dev, {state.st_ino: STORAGE}
        self.new, self.has_returned = itertools.count(STORAGE + 1), False
        file_times.begin(str(folder))  # the times of what another process changes are not ours to set

    def watch(self, process: Process, lines: Iterable[str]) -> None:
        """Look at what the process does, of which strace tells in these lines, until it is over."""
        for calls in _stops(lines):
            self._look(" ".join(calls.values()))
            for thread, call in calls.items():
                self._sync(f"/proc/{thread}", call)
            while process.pipe.poll():
                if process.hear() in (OVER, None):
                    return
                self.has_returned = True
                self._do("returned")

    def _do(self, what: str, *arguments: object) -> None:
        self.changes.append((what, arguments))
        self.disk.apply(what, arguments)

    def _look(self, calls: str) -> None:
        """What is different after these system calls."""
        there, folders = dict[Name, int](), {"": STORAGE}
        for path, kept in Files().save(self.folder).items():
            folder, _, name = path.rpartition("/")
            there[folders[folder], name] = folders[path] = self._see(kept, calls)
        now = self.disk.now
        if names := {name: there.get(name) for name in now | there if there.get(name) != now.get(name)}:
            gone = {*now.values()} - {*there.values()}  # the kernel may give such a number again
            self.numbers = {inode: number for inode, number in self.numbers.items() if number not in gone}
            self._do("name", names)
            for each, number in names.items():
                if number and stat.S_ISDIR(self.disk.seen[number].mode) and not self.has_returned:
                    self._do("keep", each)  # a system is set up once, long before a power cut

    def _see(self, kept: Kept, calls: str = "") -> int:
        """The number of this file, folder or link on the disk, which then has all that is different in it."""
        kept = kept._replace(number=self.numbers.setdefault(kept.number, next(self.new)))
        old = self.disk.seen.get(kept.number)
        if not old or (old.mode, old.content) != (kept.mode, kept.content):
            self._do("see", kept)
        elif old.changed_ns != kept.changed_ns and "utimensat(" in calls:
            self._do("touch", kept.number, kept.changed_ns if "tv_sec" in calls else None)
        self.disk.seen[kept.number] = kept
        return kept.number

    def _sync(self, process: str, call: str) -> None:
        """``process``: where Linux tells of it."""
        name, _, arguments = call.partition("(")
        if " = -1 " in arguments:
            return
        if name == "io_uring_enter":
            raise Unsupported("it uses io_uring, as uvloop does: strace does not show what that writes")
        if name in ("sync", "syncfs"):
            self._do("sync_all")
        elif name == "msync" and "MS_SYNC" in arguments:
            address, length, _ = arguments.split(",", 2)
            self._sync_memory(process, int(address, 16), int(length))
        elif strace.KINDS.get(name) == "sync":
            for descriptor in DESCRIPTOR.findall(arguments):
                if number := self._see_open(Path(process, "fd", descriptor)):
                    self._do("sync", number)
        elif strace.KINDS.get(name) == "write":
            self._sync_written(process, name, arguments)

    def _see_open(self, path: Path) -> int | None:
        """The number of an open file, if it is on this disk. It may have no name yet, or one in another directory."""
        state = path.stat()
        if state.st_dev != self.device:
            return None
        if stat.S_ISREG(state.st_mode):
            self._see(Kept(state.st_mode, path.read_bytes(), state.st_mtime_ns, state.st_ino))
        return self.numbers.get(state.st_ino)

    def _sync_written(self, process: str, name: str, arguments: str) -> None:
        """A write with ``O_DSYNC`` or ``O_SYNC`` syncs the bytes that it wrote, not the rest of the file."""
        descriptor = DESCRIPTOR.match(arguments)
        result = WRITTEN.search(arguments)
        if not descriptor or not result:
            return
        info = Path(process, "fdinfo", descriptor[1]).read_text().split()
        flags = int(info[info.index("flags:") + 1], 8)
        if not (flags & os.O_DSYNC or re.search("RWF_D?SYNC", arguments)):
            return
        path = Path(process, "fd", descriptor[1])
        number = self._see_open(path)
        if not number:
            return
        length = int(result[1])
        offset = OFFSET.search(arguments) if name.startswith("pwrite") else None
        if flags & os.O_APPEND or "RWF_APPEND" in arguments:  # Linux then ignores the offset of pwrite
            end = path.stat().st_size
        elif offset:
            end = int(offset[1]) + length
        else:
            end = int(info[info.index("pos:") + 1])
        self._do("sync_range", number, end - length, end)

    def _sync_memory(self, process: str, address: int, length: int) -> None:
        """``msync`` syncs the parts of files that are mapped, and shared, in this range of memory."""
        for line in Path(process, "maps").read_text().splitlines():
            addresses, permissions, offset, _, inode, *_ = line.split()
            mapped_from, mapped_to = (int(each, 16) for each in addresses.split("-"))
            begin = max(address, mapped_from)
            end = min(address + length, mapped_to)
            if begin < end and permissions.endswith("s") and int(inode) in self.numbers:
                shift = int(offset, 16) - mapped_from
                self._do("sync_range", self.numbers[int(inode)], begin + shift, end + shift)


def _stops(lines: Iterable[str]) -> Iterator[Mapping[str, str]]:
    """Each time a process stands still: the last system call of each of its threads. Then it goes on."""
    calls, stopped, ended = dict[str, str](), set[str](), set[str]()
    for line in lines:
        thread, text = line.split(maxsplit=1)
        if not text.startswith(("---", "+++")):
            calls[thread] = calls.get(thread, "") * (" resumed>" in text) + text
            continue
        stopped |= {thread} if text.startswith("--- stopped") else set()
        ended |= {thread} if text.startswith("+++") else set()
        for each in [*stopped]:  # the signal for one thread stops all others, too
            threads = {*glob("*", root_dir=f"/proc/{each}/task")}  # of its process; none if that has ended
            if each in stopped and threads and threads <= stopped | ended:
                stopped -= threads
                try:
                    yield {name: calls.pop(name, "") for name in threads}
                finally:
                    os.kill(int(each), signal.SIGCONT)

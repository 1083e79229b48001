"""Where a system keeps its state, seen from outside: the files in a folder, whatever they are."""

import atexit
import contextlib
import fcntl
import os
import re
import shutil
import sqlite3
import stat
import struct
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager
from io import FileIO
from itertools import filterfalse
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

from fencepost.drivers import file_times
from fencepost.drivers.sqlite import connect_unwatched, overwrite
from fencepost.errors import ConfigError
from fencepost.failpoints import like_builtin
from fencepost.guard.addresses import SCRATCH_PREFIX

ROOM = 512 * 2**20
MEMORY = Path("/dev/shm")  # noqa: S108 - mkdtemp makes a folder of its own there
MAX_STORAGE_BYTES = 32 * 2**20  # hundreds of snapshots are kept in memory, and one is restored for each trial
ours: set[int] = set()
"""Processes that serve every check, and do not end with one."""
until_the_end = contextlib.ExitStack()
"""What ends with this process."""
atexit.register(until_the_end.close)
_sound: set[int] = set()  # the fingerprints of files in which SQLite has found no fault
SQLITE = b"SQLite format 3"
SHARED_MEMORY = ("-shm", "lock.mdb")
"""How the names of files end that whoever opens the database makes anew: of SQLite and of LMDB."""
KEPT_TYPES = (stat.S_IFREG, stat.S_IFDIR, stat.S_IFLNK)


class Kept(NamedTuple):
    """A file, a folder or a symbolic link, as its ``mode`` says, which has the permissions, too.

    ``content``: of a link, where it leads. ``changed_ns``: when that was changed last. If a file has several names, its
    ``number`` stands under each of them.
    """

    mode: int
    content: bytes
    changed_ns: int
    number: int


Image = Mapping[str, Kept]
"""All that is in a folder, by name; a folder stands before what is in it."""


def _hurried(lock: Callable[..., Any]) -> Callable[..., Any]:
    """Takes the place of a function that waits for the lock of a file: it tries again and again, as somebody who sleeps
    meanwhile. Where one process plays two, the other one can then go on.
    """

    def locked(file: Any, operation: int, *more: int) -> Any:
        while True:
            try:
                return lock(file, operation | fcntl.LOCK_NB, *more)
            except (BlockingIOError, PermissionError):
                if operation & fcntl.LOCK_NB:
                    raise
                time.sleep(0.001)

    return locked


fcntl.flock = like_builtin(_hurried(fcntl.flock))
fcntl.lockf = like_builtin(_hurried(fcntl.lockf))


class Files:
    """The files in a folder, whatever they are. SQLite's are whole once the last connection is closed or dead."""

    drivers = ("sqlite",)
    kind = None  # of its server

    def path(self, folder: Path) -> str:
        """Where the system keeps its file, or its first one."""
        return f"{folder}/queue.db"

    def answers(self, function: object) -> bool:
        """Whether the database has answered when this function returns."""
        return isinstance(getattr(function, "__self__", None), sqlite3.Connection | sqlite3.Cursor)

    def vary(self, chance: Random) -> None:
        """Choose by lot how the storage behaves where the system cannot know it: a file has no choice."""

    def remove(self, folder: Path) -> None:
        """Leave nothing that is not in the folder."""

    def keep_imported(self, folder: Path) -> None:
        """Let every trial begin with what the import of the file has stored here: it does not know of these files."""

    def wait_for_locks(self, folder: Path, timeout_ms: int) -> None:
        """Until the next ``load``, new connections wait so long for a lock. For SQLite, see ``watch_connections``."""

    def recover(self) -> None:
        """Wait until it is there again, as after the death of a server: files are always there."""

    def settle(self, folder: Path) -> None:
        """Wait until the system of the folder does no more for a process that was killed: a file does nothing."""

    def together(self, _folder: Path, _count: int) -> AbstractContextManager[None]:
        """Begin so many calls within the context: a server lets them go on at the same moment, a file does nothing."""
        return contextlib.nullcontext()

    @contextlib.contextmanager
    def locked(self, folder: Path, *, writes: bool) -> Iterator[None]:
        """Somebody else reads or writes meanwhile, and keeps his lock. An OperationalError if he cannot."""
        with contextlib.ExitStack() as stack:
            for file in (f"{place}/{name}" for place, _, names in os.walk(folder) for name in names):
                if _is_database(file):
                    con = connect_unwatched(file, isolation_level=None, timeout=0, check_same_thread=False)
                    stack.enter_context(contextlib.closing(con))
                    con.execute("BEGIN IMMEDIATE" if writes else "BEGIN")
                    con.execute("PRAGMA schema_version").fetchall()
            yield

    def save(self, folder: Path) -> Image:
        """All that a program can tell apart, even the times, as some read a folder again only if it is newer.

        Not kept: owners, extended attributes, and when a file was read; nor pipes and sockets, which need a process.
        """
        image: dict[str, Kept] = {}
        folders = [""]
        size = 0
        for inside in folders:  # the list grows meanwhile
            with os.scandir(folder / inside) as entries:
                for entry in entries:
                    name, state = inside + entry.name, entry.stat(follow_symlinks=False)
                    if stat.S_IFMT(state.st_mode) in KEPT_TYPES and not name.endswith(SHARED_MEMORY):
                        size += state.st_size
                        require_small(size)
                        content = _content(entry.path, state.st_mode)
                        image[name] = Kept(state.st_mode, content, state.st_mtime_ns, state.st_ino)
                        folders += [f"{name}/"] if stat.S_ISDIR(state.st_mode) else []
        return image

    def shift(self, _seconds: float) -> bool:
        """From now on, its clock is so much ahead, and goes on. Whether that is possible: SQLite's is Python's."""
        return True

    def rows(self, folder: Path) -> set[tuple[str, str]]:
        """All that is committed while others are at work: each row as a text, with the name of its table."""
        found, changed = set[tuple[str, str]](), contextlib.suppress(shutil.Error, sqlite3.DatabaseError)
        with tempfile.TemporaryDirectory() as copy:  # a reader would be in their way
            with changed:
                shutil.copytree(folder, copy, ignore=shutil.ignore_patterns("*-shm"), dirs_exist_ok=True)
            for file in Path(copy).rglob("*"):
                with changed, contextlib.closing(connect_unwatched(file)) as con:
                    found |= {*re.findall(r'^INSERT INTO "(.+?)" VALUES(.*)', "\n".join(con.iterdump()), re.MULTILINE)}
        return found

    def content(self, image: Image) -> object:
        """What is stored, without when and how: of a database, its rows, as some libraries write them each time."""
        return [_stored(name, image[name]) for name in sorted(image)]

    def load(self, folder: Path, image: Image, *, in_use: bool = False) -> None:
        """Make the folder hold this, and nothing else. If it is ``in_use``, that may end in an OSError."""
        if in_use:
            if {*os.listdir(folder)} != image.keys() or not all(it.content.startswith(SQLITE) for it in image.values()):
                raise OSError("only files of SQLite can be changed under their readers")
            for name, kept in image.items():
                with _unlocked(f"{folder}/{name}") as file:
                    overwrite(file.fileno(), kept.content)
            return
        _empty(folder)
        made: dict[int, str] = {}
        for name, kept in image.items():
            path = f"{folder}/{name}"
            if kept.number in made:
                os.link(made[kept.number], path)
            elif stat.S_ISDIR(kept.mode):
                os.mkdir(path)
            elif stat.S_ISLNK(kept.mode):
                os.symlink(kept.content, path)
            else:
                Path(path).write_bytes(kept.content)
            made.setdefault(kept.number, path)
        for name, kept in reversed([*image.items()]):  # what is made in a folder changes it
            path = f"{folder}/{name}"
            if not stat.S_ISLNK(kept.mode):
                os.chmod(path, stat.S_IMODE(kept.mode))
            os.utime(path, ns=(kept.changed_ns, kept.changed_ns), follow_symlinks=False)
        file_times.begin(str(folder))


def require_small(size: int) -> None:
    """ConfigError if a storage of so many bytes is past the limit."""
    if size > MAX_STORAGE_BYTES:
        raise ConfigError(
            f"the storage holds more than the limit of {MAX_STORAGE_BYTES // 2**20} MiB. Fencepost restores it for"
            " each of thousands of trials: seed only the few rows that the operations need"
        )


@contextlib.contextmanager
def _unlocked(path: str) -> Iterator[FileIO]:
    """The open file; an OSError if somebody has a lock on it, even this process."""
    with FileIO(os.fsencode(path), "r+") as file:  # ``file_times`` does not watch bytes
        fcntl.fcntl(file, fcntl.F_OFD_SETLK, struct.pack("hh28x", fcntl.F_WRLCK, 0))
        yield file


def fingerprint(path: str) -> int | None:
    """A hash of an SQLite file, without its change counter. None if it is locked, or if other files count, too."""
    with contextlib.suppress(OSError):
        count = len(os.listdir(path.rpartition("/")[0]))
        if count == 1 or (count == 2 and not any(Path(f"{path}-journal").read_bytes()[:1])):  # SQLite ignores that one
            with _unlocked(path) as file:
                if (data := file.read()).startswith(SQLITE):
                    return hash((data[:24], data[28:92], data[96:]))
    return None


def _stored(name: str, kept: Kept) -> tuple[object, ...]:
    if not kept.content.startswith(SQLITE):
        return name, kept.mode, kept.content
    with contextlib.closing(connect_unwatched(":memory:")) as con:
        try:
            con.deserialize(kept.content[:18] + b"\1\1" + kept.content[20:])  # there is no write-ahead log in memory
            return name, *con.iterdump()
        except (sqlite3.DatabaseError, UnicodeDecodeError):
            return name, kept.content


def _content(path: str, mode: int) -> bytes:
    if stat.S_ISLNK(mode):
        return os.fsencode(os.readlink(path))
    if stat.S_ISDIR(mode):
        return b""
    with contextlib.ExitStack() as stack:
        if not mode & stat.S_IRUSR:
            os.chmod(path, mode | stat.S_IRUSR)
            stack.callback(os.chmod, path, mode)
        return Path(path).read_bytes()


def _empty(folder: Path) -> None:
    try:
        for name in os.listdir(folder):
            os.unlink(f"{folder}/{name}")
        folder.rmdir()
    except OSError:  # it holds more than files: this takes longer
        _remove(folder)
    folder.mkdir()


def _remove(folder: Path) -> None:
    """Delete the folder, even if a folder in it may not be changed."""
    shutil.rmtree(folder, ignore_errors=True)
    for place, folders, _ in os.walk(folder):
        for path in filterfalse(os.path.islink, (f"{place}/{name}" for name in folders)):
            os.chmod(path, stat.S_IRWXU)
    shutil.rmtree(folder, ignore_errors=True)


def _is_database(file: str) -> bool:
    return os.path.isfile(file) and Path(file).read_bytes().startswith(SQLITE)


def fault(file: str) -> str:
    """What SQLite finds wrong in this file; nothing if it is none of SQLite's."""
    if (content := fingerprint(file)) in _sound or not _is_database(file):
        return ""
    with contextlib.closing(connect_unwatched(file)) as con:
        try:
            ((found, *_), *_) = con.execute("PRAGMA integrity_check").fetchall()
        except sqlite3.DatabaseError as error:
            return str(error)
    _sound.update([content] if content and found == "ok" else [])
    return "" if found == "ok" else str(found)


@contextlib.contextmanager
def scratch_directory(*, executable: bool = False) -> Iterator[Path]:
    """A folder that nobody else uses: in memory if there is room. ``executable``: programs must run from it."""
    parent = _scratch_parent(executable=executable)
    sweep(parent)
    made = Path(tempfile.mkdtemp(prefix=f"new-{SCRATCH_PREFIX}", dir=parent))
    folder = made.with_name(made.name.removeprefix("new-"))
    try:
        with _locked(made):  # before it has a name that others look for
            yield made.rename(folder)
    finally:
        _remove(folder)


def _scratch_parent(*, executable: bool = False) -> Path:
    parents = [Path(tempfile.gettempdir()), Path("/var/tmp")]  # noqa: S108 - as for MEMORY
    if os.access(MEMORY, os.W_OK) and shutil.disk_usage(MEMORY).free > ROOM:
        parents.insert(0, MEMORY)
    for parent in parents:  # Docker and hardened hosts mount some of these noexec
        if os.access(parent, os.W_OK) and not (executable and os.statvfs(parent).f_flag & os.ST_NOEXEC):
            return parent
    return parents[0]


def sweep(parent: Path | None = None) -> None:
    """Delete the folders that killed processes have left."""
    for left in (parent or _scratch_parent()).glob(f"{SCRATCH_PREFIX}*"):
        with contextlib.suppress(OSError), _locked(left):  # somebody uses it, or it is gone
            _remove(left)


@contextlib.contextmanager
def _locked(folder: Path) -> Iterator[None]:
    """Hold the lock of the folder, which ends with the process. An OSError if somebody else has it."""
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    finally:
        os.close(descriptor)

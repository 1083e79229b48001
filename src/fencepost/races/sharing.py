"""Decides whether the actors share state outside of the database.

Only SQL statements are steps of a race. A use of a file, a cache or Redis belongs to the step before it, so no schedule
switches there, and no outcome includes that state. It is *shared* if two actors use the same file or key within one
execution, and their order can matter. Executions are not mixed: a file that is named after a new row belongs to the
actor that has got that row this time.
"""

import os
import posix  # tests may replace the functions of `os`
from collections import defaultdict
from collections.abc import Hashable
from enum import Enum, auto
from typing import NamedTuple

from fencepost.base.callers import calling_line
from fencepost.base.verdicts import Weight
from fencepost.races.doubts import Doubt

ALL_KEYS = object()
"""The key of a call such as ``clear``, or of one whose keys are not known."""


class Use(Enum):
    READ = auto()
    APPEND = auto()
    """It adds to a log or a queue, and so undoes nothing that another actor has added."""
    WRITE = auto()

    def conflicts_with(self, other: Use) -> bool:
        return self is not other or self is Use.WRITE


class Store(NamedTuple):
    """What a message calls a place with state, and where races in it can be explored."""

    subject: str
    description: str
    remedy: str


CACHE = Store("cache", "a key of a cache", "`pytest --fencepost` explores the calls of a cache")
REDIS = Store("redis", "a key in Redis", "`pytest --fencepost` explores the commands of Redis")


def file_store(path: str, noun: str = "file") -> Store:
    return Store(path, f"the {noun} {path}", "give each actor its own, or explore it with a check file")


class Sharing:
    """Collects the uses of the current execution, and remembers what any execution has shared."""

    def __init__(self) -> None:
        self._uses: dict[Store, dict[Hashable, set[tuple[int, Use]]]] = {}
        self._databases: dict[str, tuple[Hashable, set[int]]] = {}
        """The other SQLite files, each with its first version in this execution and the actors that have opened it."""
        self._shared: dict[Store, Doubt] = {}

    @property
    def doubts(self) -> list[Doubt]:
        return list(self._shared.values())

    def note(self, actor: int, store: Store, use: Use, key: Hashable = ALL_KEYS) -> None:
        if store in self._shared:
            return
        by_key = self._uses.setdefault(store, defaultdict(set))
        by_key[key].add((actor, use))
        related = list(by_key.values()) if key is ALL_KEYS else [by_key[key], by_key[ALL_KEYS]]
        if any(other != actor and use.conflicts_with(theirs) for uses in related for other, theirs in list(uses)):
            self._share(store, f" at {calling_line()}")  # not the key, which may be a secret

    def note_database(self, actor: int, path: str) -> None:
        """SQLite writes its files in C, so only their change shows that an actor has done more than to read."""
        _, actors = self._databases.setdefault(path, (_version_of(path), set()))
        actors.add(actor)

    def end_execution(self) -> None:
        for path, (version, actors) in list(self._databases.items()):
            if len(actors) > 1 and _version_of(path) != version:
                self._share(file_store(path, "second SQLite database"), "")
        self._databases = {}
        self._uses = {}

    def _share(self, store: Store, place: str) -> None:
        text = f"the actors share {store.description}{place}, but only SQL on the test's database is interleaved"
        self._shared.setdefault(store, Doubt(Weight.GAP, f"{text}; {store.remedy}", store.subject))


def _version_of(database: str) -> Hashable:
    """A reader may create an empty write-ahead log, which is no change."""
    files = [each for each in map(_status_of, (database, f"{database}-wal")) if each and each.st_size]
    return tuple((each.st_size, each.st_mtime_ns) for each in files)


def _status_of(path: str) -> os.stat_result | None:
    try:
        return posix.stat(path)
    except OSError:
        return None

"""Notices when actors share state outside of the database: in a cache, in Redis, or in a file.

Only SQL statements are steps of a race. A call to any of these belongs to the step before it, so no schedule switches
there, and the exploration must not be called complete. State is *shared* once two actors have used it, and one of
those uses may have changed it.
"""

import contextlib
import functools
import os
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from types import ModuleType
from typing import Any

from fencepost.base.patching.attributes import patched
from fencepost.base.patching.builtins import audit_hook
from fencepost.base.private import Library, patched_on_import
from fencepost.drivers.files.calls import FileArgument, FileVerb
from fencepost.drivers.files.events import FILE_EVENTS, file_events
from fencepost.schedules.actor import current_actor
from fencepost.schedules.executions import Gap

_CACHE_READS = ("get", "get_many", "has", "has_key")
_CACHE_WRITES = ("add", "set", "set_many", "delete", "delete_many", "clear", "touch", "incr", "inc", "dec")

_WRITING_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT
_NO_DIRECTORY = -1  # the `dir_fd` in an audit event
_WATCHED_EVENTS = {"open", *file_events(FileVerb.DELETE, FileVerb.LINK, FileVerb.RENAME, FileVerb.WRITE)}


@dataclass(frozen=True)
class _Client:
    """A class through which code reaches a store. A cache in files, in Redis or in the database needs no entry."""

    module: str
    name: str
    gap: Gap = Gap.SHARED_CACHE
    reads: Sequence[str] = _CACHE_READS
    writes: Sequence[str] = _CACHE_WRITES


_CLIENTS = (
    _Client("django.core.cache.backends.locmem", "LocMemCache"),
    _Client("django.core.cache.backends.memcached", "BaseMemcachedCache"),
    _Client("cachelib.simple", "SimpleCache"),
    _Client("cachelib.memcached", "MemcachedCache"),
    *(
        _Client(f"{package}.connection", name, Gap.SHARED_REDIS, reads=(), writes=["send_packed_command"])
        for package in ("redis", "redis.asyncio", "valkey", "valkey.asyncio")
        for name in ("Connection", "UnixDomainSocketConnection")
    ),
)


@contextlib.contextmanager
def noting_side_channels(actor_count: int) -> Iterator[None]:
    """Within the context, give an execution a gap if one of its actors uses shared state."""
    uses = _Uses(actor_count)
    with contextlib.ExitStack() as stack:
        stack.enter_context(audit_hook(uses.note_file_event, _WATCHED_EVENTS))
        for client in _CLIENTS:
            stack.enter_context(patched_on_import(client.module, functools.partial(_watching, client, uses)))
        yield


class _Uses:
    """Which actors have used which state, in any execution so far."""

    def __init__(self, actor_count: int) -> None:
        self._actor_count = actor_count
        self._actors: dict[tuple[Gap, str], set[int]] = defaultdict(set)
        self._changed: set[tuple[Gap, str]] = set()

    def note(self, gap: Gap, file: FileArgument | None = None, *, writes: bool) -> None:
        actor = current_actor()
        # `check` and `reset` run as a further actor. A backend and a relay use files of their own.
        if actor is None or actor.number >= self._actor_count or actor.is_in_backend or actor.is_relay:
            return
        state = (gap, _canonical_path(file) if file else "")
        self._actors[state].add(actor.number)
        if writes:
            self._changed.add(state)
        if len(self._actors[state]) > 1 and state in self._changed:
            actor.note_gap(gap)

    def note_file_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event == "open":
            self._note_file(arguments[0], _NO_DIRECTORY, writes=bool(arguments[2] & _WRITING_FLAGS))
            return
        verb, paths = FILE_EVENTS[event]
        for path in paths:
            directory = _NO_DIRECTORY if path.dir_fd is None else arguments[path.dir_fd]
            is_source_of_link = verb is FileVerb.LINK and path != paths[-1]
            self._note_file(arguments[path.position], directory, writes=not is_source_of_link)

    def _note_file(self, name: str | bytes | int, directory: int, *, writes: bool) -> None:
        if not isinstance(name, int) and name != os.devnull:
            file = FileArgument(os.fsdecode(name), None if directory == _NO_DIRECTORY else directory)
            self.note(Gap.SHARED_FILE, file, writes=writes)


def _canonical_path(file: FileArgument) -> str:
    """Resolve all but the last name. If that is a symbolic link, an actor may replace the link itself."""
    try:
        directory, name = os.path.split(file.path())
        return os.path.join(os.path.realpath(directory), name)
    except OSError:
        # This runs in an audit hook, so an exception would be raised in the actor's own call. Use the path as given.
        return str(file.file)


@contextlib.contextmanager
def _watching(client: _Client, uses: _Uses, module: ModuleType) -> Iterator[None]:
    owner = getattr(module, client.name)
    library = Library.of(owner)
    if library is not None and library == Library.of(module):  # not a fake
        library.require(owner, client.writes[0])  # of the other methods, each cache has only some
    with contextlib.ExitStack() as stack:
        for name in (*client.reads, *client.writes):
            if hasattr(owner, name):
                note = functools.partial(uses.note, client.gap, writes=name in client.writes)
                stack.enter_context(patched(owner, name, _preceded_by(note, getattr(owner, name))))
        yield


def _preceded_by(note: Callable[[], None], method: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(method)
    def call(*arguments: Any, **options: Any) -> Any:
        note()
        return method(*arguments, **options)

    return call

"""Watches how the actors use state outside of the database: files, caches and Redis. ``sharing`` judges that."""

import contextlib
import functools
import os
import posix  # tests may replace the functions of `os`
import stat
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from types import ModuleType
from typing import Any

from fencepost.base.call_sites import frames_from
from fencepost.base.patching.attributes import patched
from fencepost.base.patching.builtins import audit_hook, like_builtin, with_capabilities_of
from fencepost.base.private import Library, patched_on_import
from fencepost.drivers.files.calls import FileArgument, FileVerb
from fencepost.drivers.files.events import FILE_EVENTS, file_events
from fencepost.races.keys import CACHE_READS, CACHE_WRITES, KeyUse, uses_of_cache, uses_of_redis
from fencepost.races.ownership import BYTECODE_OR_COVERAGE, own_databases
from fencepost.races.sharing import CACHE, REDIS, Sharing, Store, Use, file_store
from fencepost.sandbox.audit import database_path
from fencepost.sandbox.logs import is_log
from fencepost.schedules.actor import current_actor

_NO_DIRECTORY = -1  # the `dir_fd` in an audit event
_FILE_EVENTS = file_events(FileVerb.DELETE, FileVerb.LINK, FileVerb.LIST, FileVerb.RENAME, FileVerb.WRITE)
_BOOKKEEPERS = ("logging", "logging.handlers", "importlib._bootstrap_external")
"""What happens within these modules is no state of the application: the rotation of a log, or an import."""


@dataclass(frozen=True)
class _Client:
    """A class through which code reaches a store. A cache in files, in Redis or in the database needs no entry."""

    module: str
    name: str
    store: Store = CACHE
    methods: Sequence[str] = (*CACHE_WRITES, *CACHE_READS)
    uses_of: Callable[[str, Sequence[Any], Mapping[str, Any]], Iterable[KeyUse]] = uses_of_cache


_CLIENTS = (
    _Client("django.core.cache.backends.locmem", "LocMemCache"),
    _Client("django.core.cache.backends.memcached", "BaseMemcachedCache"),
    _Client("cachelib.simple", "SimpleCache"),
    _Client("cachelib.memcached", "MemcachedCache"),
    *(
        _Client(f"{package}.connection", name, REDIS, ["send_packed_command"], uses_of_redis)
        for package in ("redis", "redis.asyncio", "valkey", "valkey.asyncio")
        for name in ("Connection", "UnixDomainSocketConnection")
    ),
)


@contextlib.contextmanager
def noting_side_channels(actor_count: int) -> Iterator[Sharing]:
    """Yield what the actors share within the context."""
    watch = _Watch(actor_count)
    with contextlib.ExitStack() as stack:
        stack.enter_context(audit_hook(watch.note_open, ["open"]))
        stack.enter_context(audit_hook(watch.note_connect, ["sqlite3.connect"]))
        stack.enter_context(audit_hook(watch.note_file_event, _FILE_EVENTS))
        if os.stat is posix.stat:  # or the test has replaced it
            looking = like_builtin(_preceded_by(watch.note_stat, os.stat))  # `exists` has no audit event
            stack.enter_context(with_capabilities_of(os.stat, looking))
            stack.enter_context(patched(os, "stat", looking))
        for client in _CLIENTS:
            stack.enter_context(patched_on_import(client.module, functools.partial(_watching, client, watch)))
        yield watch.sharing


class _Watch:
    def __init__(self, actor_count: int) -> None:
        self.sharing = Sharing()
        self._actor_count = actor_count

    def note_call(self, client: _Client, method: str, _instance: object, /, *arguments: Any, **options: Any) -> None:
        if (actor := self._actor()) is not None:
            for key, use in client.uses_of(method, arguments, options):
                self.sharing.note(actor, client.store, use, key)

    def note_connect(self, _event: str, arguments: tuple[Any, ...]) -> None:
        if (actor := self._actor()) is not None and (file := database_path(os.fsdecode(arguments[0]))):
            path = _canonical_path(FileArgument(file, None))
            if os.path.realpath(path) not in own_databases:
                self.sharing.note_database(actor, path)

    def note_open(self, _event: str, arguments: tuple[Any, ...]) -> None:
        name, _, flags = arguments
        if flags & os.O_ACCMODE == os.O_WRONLY:
            self._note_file(name, Use.APPEND if flags & os.O_APPEND and not flags & os.O_TRUNC else Use.WRITE)
        else:
            self._note_file(name, Use.WRITE if flags & (os.O_RDWR | os.O_CREAT) else Use.READ, reads_content=True)

    def note_stat(self, path: object = None, *_: object, dir_fd: int | None = None, **__: object) -> None:
        self._note_file(path, Use.READ, dir_fd)

    def note_file_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        verb, paths = FILE_EVENTS[event]
        if verb is FileVerb.LIST:
            self._note_listing(arguments[0])
            return
        for path in paths:
            directory = _NO_DIRECTORY if path.dir_fd is None else arguments[path.dir_fd]
            use = Use.READ if verb is FileVerb.LINK and path != paths[-1] else Use.WRITE
            self._note_file(arguments[path.position], use, None if directory == _NO_DIRECTORY else directory)

    def _note_listing(self, name: Any) -> None:
        if not isinstance(name, int) and (actor := self._actor()) is not None:
            directory = os.path.dirname(_canonical_path(FileArgument(os.path.join(os.fsdecode(name or "."), ""), None)))
            self.sharing.note(actor, file_store(directory, "directory"), Use.READ)

    def _note_file(self, name: object, use: Use, directory: int | None = None, *, reads_content: bool = False) -> None:
        if not isinstance(name, str | bytes | os.PathLike) or (actor := self._actor()) is None:
            return
        path = _canonical_path(FileArgument(os.fsdecode(name), directory))
        if BYTECODE_OR_COVERAGE.search(path) or _is_special(path):
            return
        if is_log(path) and not reads_content:  # its name is only a guess, which an actor refutes by reading it
            self.sharing.note(actor, file_store(path), Use.APPEND)
            return
        self.sharing.note(actor, file_store(path), use)
        if use is not Use.READ:
            self.sharing.note(actor, file_store(os.path.dirname(path), "directory"), Use.APPEND)

    def _actor(self) -> int | None:
        """Return the number of the actor for whose own code the caller works."""
        actor = current_actor()
        # `check` and `reset` run as a further actor. A backend and a relay use files of their own.
        if actor is None or actor.number >= self._actor_count or actor.is_in_backend or actor.is_relay:
            return None
        frames = frames_from(sys._getframe())  # noqa: SLF001 - documented
        return None if any(frame.f_globals.get("__name__") in _BOOKKEEPERS for frame in frames) else actor.number


def _is_special(path: str) -> bool:
    """A device keeps no state. And ``tempfile`` "opens" the directory in which it creates a private file."""
    try:
        mode = posix.stat(path).st_mode
    except OSError, ValueError:
        return False
    return stat.S_ISDIR(mode) or (path.startswith("/dev/") and not stat.S_ISREG(mode))


def _canonical_path(file: FileArgument) -> str:
    """Resolve all but the last name. If that is a symbolic link, an actor may replace the link itself."""
    try:
        directory, name = os.path.split(file.path())
        return os.path.join(os.path.realpath(directory), name)
    except OSError, ValueError:
        # This runs in an audit hook, so an exception would be raised in the actor's own call. Use the path as given.
        return str(file.file)


@contextlib.contextmanager
def _watching(client: _Client, watch: _Watch, module: ModuleType) -> Iterator[None]:
    owner = getattr(module, client.name)
    library = Library.of(owner)
    if library is not None and library == Library.of(module):  # not a fake
        library.require(owner, client.methods[0])  # of the other methods, each cache has only some
    with contextlib.ExitStack() as stack:
        for name in client.methods:
            if hasattr(owner, name):
                note = functools.partial(watch.note_call, client, name)
                stack.enter_context(patched(owner, name, _preceded_by(note, getattr(owner, name))))
        yield


def _preceded_by(note: Callable[..., None], function: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(function)
    def call(*arguments: Any, **options: Any) -> Any:
        note(*arguments, **options)
        return function(*arguments, **options)

    return call

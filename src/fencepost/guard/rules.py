"""Decides whether a connection may go ahead."""

import contextlib
import shlex
import threading
from collections.abc import Iterator
from functools import cached_property
from typing import NoReturn

from fencepost.errors import ConfigError
from fencepost.guard import environment
from fencepost.guard.addresses import SCRATCH_PREFIX, Endpoint, ServerKind, ServerURL
from fencepost.guard.callers import calling_line
from fencepost.guard.policy import Policy
from fencepost.notices import Topic, post
from fencepost.text import add_secret

_STORAGE_OPTIONS = {ServerKind.POSTGRES: "postgresql", ServerKind.REDIS: "redis"}


class _ThreadState(threading.local):
    trusted = False


class Guard:
    """What this process may connect to. Forks inherit it, and then move on to storages of their own."""

    def __init__(self) -> None:
        self.storage: ServerURL | None = None
        self.import_storage: ServerURL | None = None  # what the environment named while the file was imported
        self.listening: set[Endpoint] = set()  # the servers of the code under test itself
        self._owns_server = False
        self._in_setup = False
        self._thread = _ThreadState()

    @cached_property
    def policy(self) -> Policy:
        return Policy.of()

    def use(self, storage: ServerURL, *, owns_server: bool) -> None:
        """From now on, the code under test has this storage. On a server of the user's, that is one database."""
        if storage != self.storage:
            add_secret(storage.password)
            environment.point_at(storage)
        self.storage = storage
        self._owns_server = owns_server

    @property
    def is_trusted(self) -> bool:
        return self._thread.trusted

    @contextlib.contextmanager
    def trusted(self) -> Iterator[None]:
        """Within the context, the connections of this thread are Fencepost's own."""
        before = self._thread.trusted
        self._thread.trusted = True
        try:
            yield
        finally:
            self._thread.trusted = before

    @contextlib.contextmanager
    def setup(self) -> Iterator[None]:
        """Within the context, no fault is injected, so any driver may use the storage."""
        before = self._in_setup
        self._in_setup = True
        try:
            yield
        finally:
            self._in_setup = before

    def redirection(self, endpoint: Endpoint, database: str) -> ServerURL | None:
        """The storage to connect to instead, if the code remembers the URL that it saw during its import."""
        imported = self.import_storage
        if self.is_trusted or not imported or imported == self.storage:
            return None
        return self.storage if imported.endpoint.covers(endpoint) and imported.database == database else None

    def is_storage(self, endpoint: Endpoint) -> bool:
        return any(url and url.endpoint.covers(endpoint) for url in (self.storage, self.import_storage))

    def check_database(
        self, kind: ServerKind, endpoint: Endpoint, *, database: str | None = None, unseen_driver: str = ""
    ) -> None:
        """Raise ``ConfigError`` unless the server is Fencepost's or allowed. ``database`` is None if unknown."""
        if self.is_trusted:
            return
        is_ours = self.is_storage(endpoint) and self._is_own_database(database)
        if not is_ours and not self._is_local(endpoint):
            if not self.policy.allows(endpoint):
                self.refuse_database(kind, endpoint, database)
            post(Topic.WARNING, f"{kind} at {endpoint} is allowed, but Fencepost neither resets nor checks its data")
        if unseen_driver and not (is_ours and self._in_setup):
            post(Topic.UNSEEN_DRIVER, unseen_driver)

    def check_other(self, endpoint: Endpoint, *, report: bool = True) -> None:
        """Report a connection to something that is no database; with ``--block-network``, raise ``ConfigError``."""
        if self.is_trusted or self.is_storage(endpoint) or self._is_local(endpoint) or self.policy.allows(endpoint):
            return
        advice = f"List the function that connects in EFFECTS to stub it, or pass {_allow_option(endpoint)}."
        if self.policy.block_network:
            _refuse(f"{calling_line()}: blocked a connection to {endpoint} (--block-network). {advice}")
        if report:
            post(
                Topic.WARNING,
                f"{calling_line()} connects to {endpoint}, and may do so thousands of times."
                f" {advice} --block-network refuses such connections.",
            )

    def refuse_database(self, kind: ServerKind | None, endpoint: Endpoint, database: str | None = None) -> NoReturn:
        endpoint = environment.replaced_endpoint(endpoint.host) or endpoint
        what = f"{kind or 'the server'} at {endpoint}"
        if database:
            what = f"database {database} of {what}"
        if kind is ServerKind.MYSQL:
            advice = "Fencepost does not support MySQL; use SQLite or PostgreSQL in the check file."
        elif self.storage and kind in (None, self.storage.kind):
            advice = f"Connect to the URL that open() receives, or to {environment.URL_VARIABLES[self.storage.kind]}."
        else:
            names = [_STORAGE_OPTIONS[kind]] if kind else _STORAGE_OPTIONS.values()
            advice = f"Set STORAGE = {' or '.join(map(repr, names))} in the check file to get a temporary server."
        _refuse(
            f"{calling_line()}: refused a connection to {what}, which Fencepost does not own. {advice}"
            f" To use that server on purpose, pass {_allow_option(endpoint)}."
        )

    def _is_own_database(self, database: str | None) -> bool:
        if database is None or self._owns_server:
            return True
        return any(url and url.database == database for url in (self.storage, self.import_storage))

    def _is_local(self, endpoint: Endpoint) -> bool:
        """Whether the code under test has started this server itself."""
        if endpoint.is_unix and f"/{SCRATCH_PREFIX}" in endpoint.host:
            return True
        return any(own.covers(endpoint) for own in tuple(self.listening))


def _allow_option(endpoint: Endpoint) -> str:
    return f"--allow-host {shlex.quote(str(endpoint))}"


def _refuse(message: str) -> NoReturn:
    post(Topic.REFUSED, message)  # the exception may be swallowed, or retried for minutes
    raise ConfigError(message)


guard = Guard()

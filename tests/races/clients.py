"""Connections in autocommit mode that take plain SQL, so that an actor is one line for each statement."""

import contextlib
import sqlite3
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import psycopg

import fencepost


class Client:
    def __init__(self, connection: Any) -> None:
        self.connection = connection

    def __call__(self, sql: str) -> list[tuple[Any, ...]]:
        """Return the rows of a query. For any other statement, return the number of changed rows as a row."""
        cursor = self.connection.execute(sql)
        return cursor.fetchall() if cursor.description else [(cursor.rowcount,)]

    def value(self, sql: str) -> Any:
        rows = self(sql)
        return rows[0][0] if rows else None

    @contextlib.contextmanager
    def transaction(self, mode: str = "") -> Iterator[None]:
        self(f"BEGIN {mode}")
        try:
            yield
        except BaseException:
            self("ROLLBACK")
            raise
        self("COMMIT")


class Clients:
    """The test's own client, and one for each actor."""

    def __init__(self, connect: Callable[[], Any]) -> None:
        self.own, *self.of_actors = (Client(connect()) for _ in range(4))

    def race(self, *handlers: Callable[[Client, str], object], **options: Any) -> fencepost.Report:
        """Race functions that take a client and the name of a user. A single one races with itself."""
        if len(handlers) == 1:
            handlers *= 2
        names = ("ann", "bob", "cid")
        actors = [partial(*arguments) for arguments in zip(handlers, self.of_actors, names, strict=False)]
        return fencepost.race(*actors, **options)

    def close(self) -> None:
        for client in (self.own, *self.of_actors):
            client.connection.close()


@contextlib.contextmanager
def sqlite_clients(path: Path) -> Iterator[Clients]:
    def connect() -> sqlite3.Connection:
        connection = sqlite3.connect(path, isolation_level=None, check_same_thread=False)
        connection.execute("PRAGMA journal_mode = WAL")
        connection.execute("PRAGMA synchronous = OFF")
        return connection

    with fencepost.sqlite(path), contextlib.closing(Clients(connect)) as clients:
        yield clients


@contextlib.contextmanager
def postgres_clients(url: str) -> Iterator[Clients]:
    with contextlib.closing(Clients(lambda: psycopg.connect(url, autocommit=True))) as clients:
        yield clients

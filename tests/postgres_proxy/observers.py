"""Observers and clients for the tests of the proxy."""

import asyncio
import queue
import threading
from collections.abc import Callable
from typing import Any
from urllib.parse import urlsplit

import asyncpg
import pg8000.dbapi
import psycopg
import psycopg2

from fencepost.postgres_proxy.exchange import Exchange
from fencepost.postgres_proxy.relay import ProxyObserver
from fencepost.postgres_proxy.session import ProxySession

TIMEOUT_S = 30


class Recorder(ProxyObserver):
    """Records each exchange. ``action`` is called first with those whose SQL contains ``trigger``."""

    def __init__(self) -> None:
        self.exchanges: list[Exchange] = []
        self.ended: queue.SimpleQueue[ProxySession] = queue.SimpleQueue()
        self.has_acted = threading.Event()
        self._trigger = ""
        self._action: Callable[[Exchange], object] = lambda _exchange: None

    def at(self, trigger: str, action: Callable[[Exchange], object]) -> None:
        self._trigger = trigger
        self._action = action

    def exchange(self, exchange: Exchange) -> None:
        self.exchanges.append(exchange)
        if self._trigger and self._trigger in exchange.sql:
            self._action(exchange)
            self.has_acted.set()

    def disconnected(self, session: ProxySession) -> None:
        session.close()
        self.ended.put(session)

    @property
    def executed(self) -> list[str]:
        return [exchange.text for exchange in self.exchanges if exchange.executes]


def connect_pg8000(url: str) -> Any:
    parts = urlsplit(url)
    return pg8000.dbapi.connect(parts.username, parts.hostname, parts.path[1:], parts.port, parts.password)


class BlockingAsyncpg:
    """The part of the DB-API that the tests use, in autocommit mode."""

    def __init__(self, url: str) -> None:
        self._runner = asyncio.Runner()
        self._rows: list[Any] = []
        try:
            self._connection = self._runner.run(asyncpg.connect(url))
        except BaseException:
            self._runner.close()
            raise

    def cursor(self) -> BlockingAsyncpg:
        return self

    def execute(self, sql: str, parameters: tuple[object, ...] = ()) -> None:
        numbered = sql % tuple(f"${number + 1}" for number in range(len(parameters)))
        self._rows = self._runner.run(self._connection.fetch(numbered, *parameters))

    def fetchall(self) -> list[Any]:
        return self._rows

    def close(self) -> None:
        self._runner.run(self._connection.close())
        self._runner.close()


DRIVERS: dict[str, Callable[[str], Any]] = {
    "psycopg": psycopg.connect,
    "psycopg2": psycopg2.connect,
    "pg8000": connect_pg8000,
    "asyncpg": BlockingAsyncpg,
}


def fetch(connection: Any, sql: str, *parameters: object) -> list[tuple[object, ...]]:
    cursor = connection.cursor()
    cursor.execute(sql, parameters)
    return [tuple(row) for row in cursor.fetchall()]

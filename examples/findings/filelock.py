"""filelock 4.7: the SQLite-based ReadWriteLock, protecting a counter that is read and written in separate steps."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing

from filelock import ReadWriteLock

from fencepost import Call, Model, Raised


class Counter(Model):
    empty = 0
    probes = (Call("read"),)

    def actions(self, state: int) -> Iterator[Call]:
        yield Call("read")
        if state < 5:
            yield Call("add")

    def excused(self, call: Call, result: object) -> bool:
        return super().excused(call, result) or result == Raised("Timeout")

    def add(self, state: int) -> tuple[int, int]:
        return state + 1, state + 1

    def read(self, state: int) -> tuple[int, int]:
        return state, state


MODEL = Counter()


def open(path: str) -> ReadWriteLock:
    return ReadWriteLock(path, timeout=0, is_singleton=False)


def add(lock: ReadWriteLock) -> int:
    with lock.write_lock(), closing(sqlite3.connect(lock.lock_file + ".number")) as con:
        number: int = con.execute("PRAGMA user_version").fetchone()[0] + 1
        con.execute(f"PRAGMA user_version = {number}")
        return number


def read(lock: ReadWriteLock) -> int:
    with lock.read_lock(), closing(sqlite3.connect(lock.lock_file + ".number")) as con:
        number: int = con.execute("PRAGMA user_version").fetchone()[0]
        return number

"""The first connection locks out all others."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from typing import NamedTuple

from fencepost import Call, Model, Raised


class State(NamedTuple):
    taken: tuple[tuple[str, int], ...] = ()
    total: int = 0


class Inbox(Model):
    empty = State()

    def actions(self, state: State) -> Iterator[Call]:
        for name in "ab":
            for quantity in (1, 5):
                yield Call("take", (name, quantity))

    def take(self, state: State, name: str, quantity: int) -> tuple[State, object]:
        known = dict(state.taken)
        if name in known:
            return state, (False if known[name] == quantity else Raised("ValueError"))
        return State(tuple(sorted((*state.taken, (name, quantity)))), state.total + quantity), True


MODEL = Inbox()


def take(con: sqlite3.Connection, name: str, quantity: int) -> bool:
    row = con.execute("INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1", (name, quantity)).fetchone()
    if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError("the same delivery, with another quantity")
    return row is not None


def observe(path: str) -> State:
    rows = sqlite3.connect(path).execute("SELECT id, quantity FROM inbox ORDER BY id").fetchall()
    return State(tuple(rows), sum(quantity for _, quantity in rows))


def open(path):
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    con.execute("PRAGMA locking_mode = EXCLUSIVE").fetchall()
    return con

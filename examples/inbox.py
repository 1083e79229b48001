"""An inbox that accepts each delivery once and sums the quantities: an example of a check file with its own model."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from typing import NamedTuple

from fencepost import Call, Model, Raised

# --- The model --------------------------------------------------------------------------------------------------------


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

# --- The code under test ----------------------------------------------------------------------------------------------


def open(path: str) -> sqlite3.Connection:
    con = sqlite3.connect(path, isolation_level=None)
    con.execute("CREATE TABLE IF NOT EXISTS inbox (id TEXT PRIMARY KEY, quantity INTEGER)")
    return con


def take(con: sqlite3.Connection, name: str, quantity: int) -> bool:
    row = con.execute("INSERT INTO inbox VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING 1", (name, quantity)).fetchone()
    if row is None and con.execute("SELECT quantity FROM inbox WHERE id = ?", (name,)).fetchone() != (quantity,):
        raise ValueError("the same delivery, with another quantity")
    return row is not None


def observe(path: str) -> State:
    rows = sqlite3.connect(path).execute("SELECT id, quantity FROM inbox ORDER BY id").fetchall()
    return State(tuple(rows), sum(quantity for _, quantity in rows))

"""A minimal queue as a baseline: each job takes three statements, each with its own commit."""

import sqlite3
import time

from fencepost import LeaseQueue

MODEL = LeaseQueue(lease_s=2)


def open(path: str) -> sqlite3.Connection:
    con = sqlite3.connect(path, isolation_level=None)
    columns = "id INTEGER PRIMARY KEY AUTOINCREMENT, text, token DEFAULT 0, free_at DEFAULT 0"
    con.execute(f"CREATE TABLE IF NOT EXISTS jobs ({columns})")
    return con


def put(q: sqlite3.Connection, job: str) -> None:
    q.execute("INSERT INTO jobs (text) VALUES (?)", (job,))


def claim(q: sqlite3.Connection) -> tuple[str, tuple[int, int]] | None:
    first = "(SELECT min(id) FROM jobs WHERE free_at <= ?)"
    take = f"UPDATE jobs SET token = token + 1, free_at = ? WHERE id = {first} RETURNING text, id, token"  # noqa: S608
    row = q.execute(take, (time.time() + 2, time.time())).fetchone()
    return row and (row[0], row[1:])


def ack(q: sqlite3.Connection, ticket: tuple[int, int]) -> bool:
    return q.execute("DELETE FROM jobs WHERE id = ? AND token = ?", ticket).rowcount == 1


def nack(q: sqlite3.Connection, ticket: tuple[int, int]) -> bool:
    free = "UPDATE jobs SET free_at = 0, token = token + 1 WHERE id = ? AND token = ?"
    return q.execute(free, ticket).rowcount == 1

"""asyncpg 0.32: consecutive transactions on one connection, as in a worker that processes one job at a time."""

from collections.abc import Iterator
from contextlib import suppress

import asyncpg

from fencepost import Call, Model

State = tuple[str, ...]


class Jobs(Model):
    empty: State = ()
    probes = (Call("jobs"),)

    def actions(self, state: State) -> Iterator[Call]:
        yield Call("jobs")
        yield from (Call("put", (name,)) for name in "ab" if len(state) < 3)

    def put(self, state: State, name: str) -> tuple[State, None]:
        return tuple(sorted((*state, name))), None

    def jobs(self, state: State) -> tuple[State, State]:
        return state, state


MODEL = Jobs()
SHARED = False


async def open(url: str) -> asyncpg.Connection:
    con = await asyncpg.connect(url)
    # PostgreSQL can raise any of these errors when two sessions create the table concurrently.
    with suppress(asyncpg.DuplicateTableError, asyncpg.DuplicateObjectError, asyncpg.UniqueViolationError):
        await con.execute("CREATE TABLE IF NOT EXISTS jobs (name text)")
    return con


async def put(con: asyncpg.Connection, name: str) -> None:
    async with con.transaction():
        await con.execute("INSERT INTO jobs VALUES ($1)", name)


async def jobs(con: asyncpg.Connection) -> State:
    return tuple(name for (name,) in await con.fetch("SELECT name FROM jobs ORDER BY name"))

"""A transfer is made in two transactions."""

import asyncpg

SHARED = False


async def open(url):
    con = await asyncpg.connect(url)
    await con.execute("CREATE TABLE IF NOT EXISTS entries (amount int)")
    return con


async def move(con):
    await con.execute("INSERT INTO entries VALUES (-1)")
    await con.execute("INSERT INTO entries VALUES (1)")


async def balance(con):
    return tuple(await con.fetchrow("SELECT count(*), coalesce(sum(amount), 0) FROM entries"))

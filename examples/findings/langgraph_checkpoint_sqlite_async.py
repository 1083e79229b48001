"""langgraph-checkpoint-sqlite 3.1: AsyncSqliteSaver."""

import aiosqlite
from langgraph.checkpoint.base import empty_checkpoint
from langgraph.checkpoint.sqlite.aio import AsyncSqliteSaver

THREAD = {"configurable": {"thread_id": "1", "checkpoint_ns": ""}}


async def open(path: str) -> AsyncSqliteSaver:
    saver = AsyncSqliteSaver(await aiosqlite.connect(path))
    await saver.setup()
    return saver


async def close(saver: AsyncSqliteSaver) -> None:
    await saver.conn.close()


async def put(saver: AsyncSqliteSaver, name: str) -> None:
    await saver.aput(THREAD, empty_checkpoint() | {"id": name}, {}, {})


async def latest(saver: AsyncSqliteSaver) -> str | None:
    found = await saver.aget_tuple(THREAD)
    return found and found.checkpoint["id"]

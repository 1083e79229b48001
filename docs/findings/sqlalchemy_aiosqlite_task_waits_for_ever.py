"""SQLAlchemy 2.1.10 with aiosqlite 0.22.1: a request is cancelled twice. A task of the pool waits for ever.

To the authors:

    Thank you for SQLAlchemy! If a task is cancelled during a statement, and again while `terminate` waits, then
    `_terminate_force_close` stops the thread of aiosqlite. The shielded `_terminate_graceful_close` still waits for
    that thread, also after `engine.dispose()`. Each such request leaves one task. This script shows it. To cancel the
    shielded task after the forced close would help.
"""

import asyncio
import contextlib
import tempfile

from sqlalchemy import text
from sqlalchemy.ext.asyncio import create_async_engine


async def main():
    engine = create_async_engine(f"sqlite+aiosqlite:///{tempfile.mkdtemp()}/shop.db")
    begun = asyncio.Event()

    async def request():
        async with engine.begin() as con:
            begun.set()
            await con.execute(text("SELECT 1"))

    task = asyncio.create_task(request())
    await begun.wait()
    for _ in range(2):  # it times out, and then the client goes away
        task.cancel()
        await asyncio.sleep(0)
    with contextlib.suppress(asyncio.CancelledError):
        await task
    await engine.dispose()
    await asyncio.sleep(5)
    print("still waiting:", [each.get_coro().__name__ for each in asyncio.all_tasks() - {asyncio.current_task()}])


asyncio.run(main())

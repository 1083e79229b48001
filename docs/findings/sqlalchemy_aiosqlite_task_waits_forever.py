"""SQLAlchemy 2.1.11 with aiosqlite 0.22.1: cancelling a request twice leaks a task that never finishes.

What happens:
    Each request that is cancelled during a statement, and again while `terminate` is waiting, leaves one of the pool's
    tasks pending, even after `engine.dispose()`.

Cause:
    On the second cancellation, `_terminate_force_close` stops aiosqlite's thread. The shielded
    `_terminate_graceful_close` keeps waiting for that thread.

Reproduction:
    This script cancels a request twice, disposes of the engine, and lists the tasks that are still pending 5 s later.

Suggested fix:
    Cancel the shielded task after the forced close.
"""

import asyncio
import contextlib
import tempfile

from sqlalchemy import text
from sqlalchemy.ext.asyncio import create_async_engine


async def main():
    engine = create_async_engine(f"sqlite+aiosqlite:///{tempfile.mkdtemp()}/shop.db")
    started = asyncio.Event()

    async def request():
        async with engine.begin() as con:
            started.set()
            await con.execute(text("SELECT 1"))

    task = asyncio.create_task(request())
    await started.wait()
    for _ in range(2):  # a timeout, followed by a client disconnect
        task.cancel()
        await asyncio.sleep(0)
    with contextlib.suppress(asyncio.CancelledError):
        await task
    await engine.dispose()
    await asyncio.sleep(5)
    print("still pending:", [pending.get_coro().__name__ for pending in asyncio.all_tasks() - {asyncio.current_task()}])


asyncio.run(main())

"""asyncpg 0.32.0: cancelling a task during BEGIN silently loses all later transactions on the connection.

What happens:
    After a task is cancelled while `Transaction.start` waits for BEGIN, every later `async with con.transaction()` on
    that connection succeeds, but nothing is ever committed.

Cause:
    The server has started the transaction, and `_top_xact` remains set. Each later transaction is therefore only a
    savepoint inside the abandoned one.

Reproduction:
    This script cancels a task right after it sends BEGIN, inserts a row in a second transaction, and reads the table
    from another connection. Pass the URL of a PostgreSQL database in which it may create a table as the argument.

Suggested fix:
    In `start`, catch BaseException, set `con._top_xact = None`, and send ROLLBACK (or call `con.terminate()`).

Related:
    This caused data loss in SQLAlchemy: sqlalchemy/sqlalchemy#13381.
"""

import asyncio
import contextlib
import sys

import asyncpg


async def main(url):
    con, other = await asyncpg.connect(url), await asyncpg.connect(url)
    await con.execute("CREATE TABLE jobs (name text)")

    async def put(name):
        async with con.transaction():
            await con.execute("INSERT INTO jobs VALUES ($1)", name)

    task = asyncio.create_task(put("first"))
    await asyncio.sleep(0)  # the task has sent BEGIN and is waiting for the response
    task.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await task
    await put("second")  # appears to succeed
    print("rows visible to another connection:", await other.fetch("SELECT * FROM jobs"))


asyncio.run(main(sys.argv[1]))

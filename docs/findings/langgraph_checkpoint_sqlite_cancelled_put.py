"""langgraph-checkpoint-sqlite 3.1.2: cancelling AsyncSqliteSaver.aput leaves the database locked.

What happens:
    If a request is cancelled while it saves a checkpoint (by a client disconnect or a timeout), all other connections
    fail with "database is locked" until this one saves again.

Cause:
    `AsyncSqliteSaver.aput` executes an INSERT and then commits. A cancellation between the two leaves the transaction
    open.

Reproduction:
    This script cancels `aput` once its transaction has started, and then tries to write from another process.

Suggested fix:
    Wrap both steps in a `try` block with `except BaseException: await asyncio.shield(self.conn.rollback()); raise`.

Related:
    #8136 looks like the same bug.
"""

import asyncio
import sqlite3
import subprocess
import sys
import tempfile

from langgraph.checkpoint.base import empty_checkpoint
from langgraph.checkpoint.sqlite.aio import AsyncSqliteSaver

OTHER_WRITER = "import sqlite3, sys; sqlite3.connect(sys.argv[1], timeout=2).execute('DELETE FROM writes')"


async def main(path):
    async with AsyncSqliteSaver.from_conn_string(path) as saver:
        await saver.setup()
        for _ in range(1, 100):
            save = saver.aput({"configurable": {"thread_id": "1", "checkpoint_ns": ""}}, empty_checkpoint(), {}, {})
            task = asyncio.create_task(save)
            while not saver.conn.in_transaction and not task.done():
                await asyncio.sleep(0)
            task.cancel()
            await asyncio.wait([task])
            if task.cancelled() and saver.conn.in_transaction:
                other = subprocess.run([sys.executable, "-c", OTHER_WRITER, path], capture_output=True, text=True)
                print("after the cancellation, another process waits 2 s and fails:", other.stderr.splitlines()[-1])
                return
    print("not reproduced")


asyncio.run(main(tempfile.mkdtemp() + "/checkpoints.db"))

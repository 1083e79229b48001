"""aiohttp-client-cache 0.15.0: cancelling a request while its response is being saved leaves the cache locked.

What happens:
    Every other process that shares the cache fails with "database is locked" until this process writes again.

Cause:
    SQLiteCache executes a write and then commits. The transaction stays open if the request is cancelled between the
    two, or if a reader blocks the commit and it raises "database is locked".

Reproduction:
    This script cancels a write once its transaction has started, and then tries to write from another process.

Suggested fix:
    Pass `isolation_level=None` to `aiosqlite.connect`, so that each write commits immediately.

Related:
    #330 reports the same error.
"""

import asyncio
import subprocess
import sys
import tempfile

from aiohttp_client_cache.backends.sqlite import SQLiteCache

OTHER_WRITER = "import sqlite3, sys; sqlite3.connect(sys.argv[1], timeout=2).execute('DELETE FROM `aiohttp-cache`')"


async def main(path):
    cache = SQLiteCache(path)
    await cache.write("key", "text")
    for _ in range(100):
        task = asyncio.create_task(cache.write("key", "text"))
        while not cache._connection.in_transaction and not task.done():
            await asyncio.sleep(0)
        task.cancel()
        await asyncio.wait([task])
        if task.cancelled() and cache._connection.in_transaction:
            other = subprocess.run([sys.executable, "-c", OTHER_WRITER, path], capture_output=True, text=True)
            print("after the cancellation, another process waits 2 s and fails:", other.stderr.splitlines()[-1])
            break
    else:
        print("not reproduced")
    await cache.close()


asyncio.run(main(tempfile.mkdtemp() + "/cache.sqlite"))

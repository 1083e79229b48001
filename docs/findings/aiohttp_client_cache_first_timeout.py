"""aiohttp-client-cache 0.15.0: if the first request times out while the cache is opening, all later requests fail.

What happens:
    If the first request is cancelled while SQLiteCache connects (by a timeout or a client disconnect), every later
    request raises "RuntimeError: threads can only be started once".

Cause:
    SQLiteCache awaits its aiosqlite connection during the first request. On cancellation, aiosqlite stops the
    connection's thread. Later requests await the same connection object again.

Reproduction:
    This script starts a local HTTP server, cancels the first request as soon as the connection's thread is running, and
    sends two more requests.

Suggested fix:
    If the connection fails to open, replace it with a new `aiosqlite.connect(...)`.
"""

import asyncio
import tempfile

from aiohttp import web
from aiohttp_client_cache import CachedSession, SQLiteBackend


async def hello(_request):
    return web.Response(text="hello")


async def main():
    app = web.Application()
    app.router.add_get("/", hello)
    runner = web.AppRunner(app)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0)
    await site.start()
    url = "http://127.0.0.1:{}/".format(*[socket.getsockname()[1] for socket in site._server.sockets])
    async with CachedSession(cache=SQLiteBackend(tempfile.mkdtemp() + "/cache.sqlite")) as session:
        first = asyncio.create_task(session.get(url))
        while not session.cache.responses._connection._thread.is_alive():
            await asyncio.sleep(0)
        first.cancel()
        await asyncio.wait([first])
        print("first request cancelled:", first.cancelled())
        for _ in range(2):
            try:
                print("later request:", await (await session.get(url)).text())
            except RuntimeError as error:
                print("later request:", repr(error))
    await asyncio.sleep(0.5)  # let the connection's thread exit
    await runner.cleanup()


asyncio.run(main())

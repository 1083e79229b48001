"""The answer for a cancelled task goes to the next one."""

import asyncio
from urllib.parse import urlsplit

STORAGE = "redis"
SHARED = False


class Client:
    async def ask(self, *words):
        self.reader._buffer.clear()  # what has come for a task that was cancelled
        words = [b"$%d\r\n%s\r\n" % (len(each), each) for each in words]
        self.writer.write(b"*%d\r\n" % len(words) + b"".join(words))
        return int((await self.reader.readline())[1:])


async def open(url):
    client = Client()
    url = urlsplit(url)
    client.reader, client.writer = await asyncio.open_connection(url.hostname, url.port)
    if url.password:
        client.writer.write(b"AUTH %s\r\n" % url.password.encode())
        await client.reader.readline()
    return client


async def close(client):
    client.writer.close()


async def add(client):
    return await client.ask(b"INCR", b"adds")


async def count(client):
    return await client.ask(b"INCRBY", b"adds", b"0")

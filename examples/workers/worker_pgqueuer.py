"""PGQueuer's worker, with asyncpg."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import asyncpg
from pgqueuer import AsyncpgDriver, Job, PgQueuer, Queries, run

from fencepost import did


async def send_email(job: Job) -> None:
    did(job.payload.decode())  # replace this with your job


@asynccontextmanager
async def main() -> AsyncIterator[PgQueuer]:
    runner = PgQueuer(AsyncpgDriver(await asyncpg.connect()))
    runner.entrypoint("send_email")(send_email)
    yield runner


async def worker() -> None:
    await run(main)


async def make() -> None:
    await Queries(AsyncpgDriver(await asyncpg.connect())).install()


async def put(job: str) -> None:
    await Queries(AsyncpgDriver(await asyncpg.connect())).enqueue("send_email", job.encode())

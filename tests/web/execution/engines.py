"""Engines of SQLAlchemy for a test's server, with any driver."""

import asyncio
from collections.abc import Callable
from typing import Any

import sqlalchemy as sa
from sqlalchemy.ext.asyncio import AsyncEngine, create_async_engine

from fencepost.storage.postgres.server import Server


def engine_for(server: Server, database: str, driver: str = "psycopg2") -> sa.Engine | AsyncEngine:
    url = sa.make_url(server.url.text).set(drivername=f"postgresql+{driver}", database=database)
    if driver == "pg8000" and server.url.endpoint.is_unix:
        url = url.set(query={"unix_sock": server.url.endpoint.host})
    create = create_async_engine if driver == "asyncpg" else sa.create_engine
    return create(url, poolclass=sa.NullPool)


def with_connection(engine: sa.Engine | AsyncEngine, function: Callable[[sa.Connection], Any]) -> Any:
    if not engine.dialect.is_async:
        with engine.connect() as connection:
            return function(connection)

    async def run() -> Any:
        async with engine.connect() as connection:
            return await connection.run_sync(function)

    return asyncio.run(run())

"""SQLAlchemy's AsyncEngine with aiosqlite, as shared by the requests of a web service."""

from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncEngine, create_async_engine


async def open(path: str) -> AsyncEngine:
    engine = create_async_engine(f"sqlite+aiosqlite:///{path}")
    async with engine.begin() as con:
        await con.execute(text("CREATE TABLE IF NOT EXISTS orders (name)"))
    return engine


async def close(engine: AsyncEngine) -> None:
    await engine.dispose()


async def add(engine: AsyncEngine, name: str) -> None:
    async with engine.begin() as con:
        await con.execute(text("INSERT INTO orders VALUES (:name)"), {"name": name})


async def orders(engine: AsyncEngine) -> list[str]:
    async with engine.begin() as con:
        return [*await con.scalars(text("SELECT name FROM orders ORDER BY name"))]

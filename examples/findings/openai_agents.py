"""openai-agents 0.28: SQLiteSession."""

from agents import SQLiteSession

UNCHECKED = ["agent_sessions"]  # it has only the times of a session, which no method returns


async def open(path: str) -> SQLiteSession:
    return SQLiteSession("1", path)


async def close(session: SQLiteSession) -> None:
    session.close()


async def add(session: SQLiteSession, text: str) -> None:
    await session.add_items([{"role": "user", "content": text}])


async def pop(session: SQLiteSession) -> str | None:
    item = await session.pop_item()
    return item and item["content"]


async def items(session: SQLiteSession) -> list[str]:
    return [item["content"] for item in await session.get_items()]

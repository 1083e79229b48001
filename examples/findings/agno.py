"""agno 3.1: user memories stored in the files of a JsonDb."""

from agno.db.json import JsonDb
from agno.db.schemas import UserMemory


def open(path: str) -> JsonDb:
    return JsonDb(path)


def remember(db: JsonDb, text: str) -> None:
    db.upsert_user_memory(UserMemory(memory=text, memory_id=text, user_id="me"))


def memories(db: JsonDb) -> list[str]:
    return sorted(memory.memory for memory in db.get_user_memories(user_id="me"))

"""langgraph-checkpoint-sqlite 3.1: SqliteSaver, with one checkpoint and one task's pending writes per thread."""

import sqlite3
from collections.abc import Iterator

from langgraph.checkpoint.base import empty_checkpoint
from langgraph.checkpoint.sqlite import SqliteSaver

from fencepost import Call, Model


class Saver(Model):
    empty: tuple[str, ...] = ()
    probes = tuple(Call(name, (thread,)) for name in ("get_tuple", "put", "get_tuple") for thread in "ab")

    def actions(self, _state: object) -> Iterator[Call]:
        for thread in "ab":
            yield from (Call(name, (thread,)) for name in ("put", "put_writes", "get_tuple", "delete_thread"))

    def put(self, state: tuple[str, ...], thread: str) -> tuple[tuple[str, ...], None]:
        return tuple(sorted({*state, f"checkpoint {thread}"})), None

    def put_writes(self, state: tuple[str, ...], thread: str) -> tuple[tuple[str, ...], None]:
        return tuple(sorted({*state, f"writes {thread}"})), None

    def get_tuple(self, state: tuple[str, ...], thread: str) -> tuple[tuple[str, ...], int | None]:
        return state, (2 * (f"writes {thread}" in state) if f"checkpoint {thread}" in state else None)

    def delete_thread(self, state: tuple[str, ...], thread: str) -> tuple[tuple[str, ...], None]:
        return tuple(entry for entry in state if not entry.endswith(thread)), None


MODEL = Saver()


def open(path: str) -> SqliteSaver:
    return SqliteSaver(sqlite3.connect(path, check_same_thread=False))


def close(saver: SqliteSaver) -> None:
    saver.conn.close()


def put(saver: SqliteSaver, thread: str) -> None:
    saver.put({"configurable": {"thread_id": thread, "checkpoint_ns": ""}}, empty_checkpoint() | {"id": "1"}, {}, {})


def put_writes(saver: SqliteSaver, thread: str) -> None:
    writes = [("x", 1), ("y", 2)]
    saver.put_writes({"configurable": {"thread_id": thread, "checkpoint_ns": "", "checkpoint_id": "1"}}, writes, "task")


def get_tuple(saver: SqliteSaver, thread: str) -> int | None:
    found = saver.get_tuple({"configurable": {"thread_id": thread}})
    return found and len(found.pending_writes or ())


def delete_thread(saver: SqliteSaver, thread: str) -> None:
    saver.delete_thread(thread)

"""langgraph-checkpoint-sqlite 3.1.2: SqliteSaver.get_tuple can return a checkpoint without its pending writes.

What happens:
    While another process deletes the thread, `get_tuple` can return the checkpoint without its pending writes. A graph
    would then continue as if nothing were pending.

Cause:
    `SqliteSaver.get_tuple` reads the checkpoint and its pending writes in two separate transactions.

Reproduction:
    This script reads a thread 20,000 times while another process keeps creating and deleting it, and counts the
    checkpoints that have no pending writes.

Suggested fix:
    Execute BEGIN before the first SELECT, so that both queries see the same snapshot.
"""

import multiprocessing
import tempfile

from langgraph.checkpoint.base import empty_checkpoint
from langgraph.checkpoint.sqlite import SqliteSaver

thread = {"thread_id": "t", "checkpoint_ns": ""}


def write_and_delete(path):
    with SqliteSaver.from_conn_string(path) as saver:
        while True:  # the writes are stored first, so the checkpoint never exists without them
            saver.put_writes({"configurable": thread | {"checkpoint_id": "1"}}, [("x", 1)], "task")
            saver.put({"configurable": thread}, empty_checkpoint() | {"id": "1"}, {}, {})
            saver.delete_thread("t")


if __name__ == "__main__":
    path = tempfile.mkdtemp() + "/c.db"
    multiprocessing.Process(target=write_and_delete, args=(path,), daemon=True).start()
    with SqliteSaver.from_conn_string(path) as saver:
        results = [saver.get_tuple({"configurable": thread}) for _ in range(20000)]
    print(
        sum(result is not None for result in results),
        "checkpoints read,",
        sum(result is not None and not result.pending_writes for result in results),
        "without their pending writes",
    )

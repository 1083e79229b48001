"""langgraph-checkpoint-sqlite 3.1.2: Ctrl-C during SqliteSaver.delete_thread commits a partial delete.

What happens:
    The thread's checkpoints are deleted, but their pending writes stay in the file permanently, including data that the
    user asked to delete.

Cause:
    `SqliteSaver.cursor` commits in its `finally` block, even after an exception.

Reproduction:
    This script interrupts `delete_thread` at varying times, until only one of the two tables has been cleared.

Suggested fix:
    Add `except BaseException: self.conn.rollback(); raise` before the commit.
"""

import signal
import sqlite3
import tempfile

from langgraph.checkpoint.base import empty_checkpoint
from langgraph.checkpoint.sqlite import SqliteSaver

thread = {"thread_id": "t", "checkpoint_ns": ""}
signal.signal(signal.SIGALRM, lambda *_: signal.raise_signal(signal.SIGINT))
for attempt in range(1, 2000):
    with tempfile.TemporaryDirectory() as directory, SqliteSaver.from_conn_string(f"{directory}/c.db") as saver:
        for _ in range(20):
            checkpoint = empty_checkpoint()
            saver.put({"configurable": thread}, checkpoint, {}, {})
            saver.put_writes({"configurable": thread | {"checkpoint_id": checkpoint["id"]}}, [("x", "secret")], "task")
        try:
            signal.setitimer(signal.ITIMER_REAL, attempt % 50 * 1e-5 + 1e-6)
            saver.delete_thread("t")
        except KeyboardInterrupt:
            con = sqlite3.connect(f"{directory}/c.db")
            remaining = [
                con.execute(f"SELECT count(*) FROM {table}").fetchone()[0] for table in ("checkpoints", "writes")
            ]
            if remaining not in ([0, 0], [20, 20]):
                raise SystemExit(f"attempt {attempt}: {remaining[0]} checkpoints and {remaining[1]} writes remain")
        signal.setitimer(signal.ITIMER_REAL, 0)

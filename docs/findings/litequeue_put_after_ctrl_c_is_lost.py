"""litequeue 0.14: after Ctrl-C in pop, later writes appear to succeed but are never committed.

What happens:
    The interrupted transaction stays open. Later calls to `put` and `done` join it and return normally, but are never
    committed. No other client can write.

Cause:
    `LiteQueue.transaction` executes BEGIN before its `try` block, so a KeyboardInterrupt right after that statement
    skips the rollback.

Reproduction:
    This script interrupts `pop` until a transaction is left open. It then puts a message, tries to write from another
    connection, and counts the stored messages.

Suggested fix:
    Move the BEGIN into the `try` block.
"""

import os
import signal
import tempfile

from litequeue import LiteQueue

path = tempfile.mkdtemp() + "/q.db"
queue = LiteQueue(path)

for attempt in range(1, 5000):  # a polling worker, interrupted by Ctrl-C
    signal.signal(signal.SIGALRM, lambda *_: os.kill(os.getpid(), signal.SIGINT))
    signal.setitimer(signal.ITIMER_REAL, 0.002 + (attempt % 500) * 1e-6)
    try:
        while True:
            queue.pop()
    except KeyboardInterrupt:
        pass
    if queue.conn.in_transaction:
        break
else:
    raise SystemExit("not reproduced")

print("after interrupt", attempt, "put() returns status", queue.put("resume here").status)
try:
    LiteQueue(path, timeout=1).put("x")
except Exception as error:
    print("another connection fails:", error)
queue.close()
print("messages stored after close():", LiteQueue(path).qsize())

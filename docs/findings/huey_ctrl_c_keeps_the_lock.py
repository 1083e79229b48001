"""huey 3.5.5: Ctrl-C while SqliteHuey enqueues a task leaves the database locked.

What happens:
    An EXCLUSIVE transaction stays open, and consumers are locked out until this process uses the queue again or exits.
    This affects processes that survive a Ctrl-C, such as a notebook or a server that shuts down gracefully.

Cause:
    `BaseSqlStorage.db` rolls back on Exception, and KeyboardInterrupt is not a subclass of Exception.

Reproduction:
    This script interrupts an enqueue loop until a transaction is left open. It then dequeues from another process, and
    enqueues once more.

Suggested fix:
    Replace `except Exception:` with `except BaseException:`.
"""

import os
import signal
import sys
import tempfile

from huey import SqliteHuey

huey = SqliteHuey(filename=tempfile.mkdtemp() + "/huey.db")


@huey.task()
def hello(n):
    pass


for attempt in range(1, 200):
    signal.signal(signal.SIGALRM, lambda *_: os.kill(os.getpid(), signal.SIGINT))
    signal.setitimer(signal.ITIMER_REAL, 0.003 + attempt * 1e-5)
    try:
        while True:
            hello(1)
    except KeyboardInterrupt:
        pass
    if huey.storage.conn.in_transaction:
        print("interrupt", attempt, "left a transaction open; dequeuing from another process:")
        code = f"from huey import SqliteHuey\nSqliteHuey(filename={huey.storage.filename!r}, timeout=1, create_tables=False).storage.dequeue()"
        os.system(f"{sys.executable} -c '{code.replace(chr(39), chr(34))}' 2>&1 | tail -1")
        try:
            hello(2)
        except Exception as error:
            print("the next enqueue in this process also fails:", error)
        break
else:
    print("not reproduced")

"""SQLAlchemy 2.1.11: on SQLite, Ctrl-C during INSERT ... RETURNING leaves the database locked until gc.collect().

What happens:
    No other connection can write until Python's garbage collector runs.

Cause:
    The driver's cursor stays open in a reference cycle, which prevents its transaction from ending.

Reproduction:
    This script interrupts a loop of inserts until another connection cannot get the write lock for 5 s. It then calls
    `gc.collect()`, after which the lock is available.

Suggested fix:
    Close the cursor if fetching the rows raises a BaseException.
"""

import contextlib
import gc
import signal
import sqlite3
import tempfile

import sqlalchemy as sa

signal.signal(signal.SIGALRM, signal.default_int_handler)  # SIGALRM raises KeyboardInterrupt, like Ctrl-C
path = tempfile.mkdtemp() + "/file.db"
other, attempt = sqlite3.connect(path, timeout=5, isolation_level=None), 0
other.execute("CREATE TABLE t (x INTEGER PRIMARY KEY)")
engine = sa.create_engine(f"sqlite:///{path}")
with contextlib.suppress(sqlite3.OperationalError):
    while other.execute("BEGIN IMMEDIATE").execute("ROLLBACK"):
        attempt += 1
        with contextlib.suppress(KeyboardInterrupt, AssertionError):
            signal.setitimer(signal.ITIMER_REAL, 0.01 + attempt % 100 * 0.0001)
            while True:
                with engine.begin() as con:
                    con.execute(sa.text("INSERT INTO t DEFAULT VALUES RETURNING x"))
print(
    "locked for 5 seconds after interrupt",
    attempt,
    "- objects collected:",
    gc.collect(),
    other.execute("BEGIN IMMEDIATE"),
)

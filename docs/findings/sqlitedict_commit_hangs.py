"""sqlitedict 2.1.0: commit() hangs forever after a lock timeout or a full disk.

What happens:
    If another client reads the file for longer than 5 s, or the disk is full, `commit()` never returns, even after the
    reader has finished.

Cause:
    The writer thread exits with an error, and `commit()` keeps waiting for its response.

Reproduction:
    This script holds a read lock for 7 s while it calls `commit()`. After 30 s, it dumps the stack of the blocked call
    and exits.

Suggested fix:
    Call `res.get(timeout=1)` in a loop, and raise the error once the thread is no longer alive.

Related:
    #108 reports this hang.
"""

import faulthandler
import sqlite3
import tempfile
import threading

from sqlitedict import SqliteDict

path = tempfile.mkdtemp() + "/dict.sqlite"
with SqliteDict(path) as entries:
    entries.update(a=1, b=2)
    entries.commit()
reader = sqlite3.connect(path, check_same_thread=False)
reader.execute("BEGIN")
reader.execute("SELECT * FROM unnamed").fetchone()  # holds a shared lock until the transaction ends
threading.Timer(7, reader.close).start()
faulthandler.dump_traceback_later(30, exit=True)
entries = SqliteDict(path)
entries["c"] = 3
entries.commit()
print("committed")

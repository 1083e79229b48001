"""eventsourcing 9.5.6: Ctrl-C just after BEGIN leaves the SQLite recorder unusable.

What happens:
    After the interrupt, the process can neither write nor read events.

Cause:
    `SQLiteTransaction.__enter__` executes BEGIN. If KeyboardInterrupt is raised before `__enter__` returns, `__exit__`
    is never called, and the transaction stays open.

Reproduction:
    This script raises SIGINT as soon as the BEGIN returns, and then tries to write and read events.

Suggested fix:
    Wrap the BEGIN in a `try` block with `except BaseException: self.connection.rollback(); raise`.
"""

import signal
import sys
import tempfile
from uuid import uuid4

from eventsourcing.persistence import StoredEvent
from eventsourcing.sqlite import SQLiteApplicationRecorder, SQLiteDatastore


def ctrl_c(_frame, event, function):
    if event == "c_return" and function.__name__ == "execute":
        sys.setprofile(None)
        signal.raise_signal(signal.SIGINT)


recorder = SQLiteApplicationRecorder(SQLiteDatastore(tempfile.mkdtemp() + "/events.db"))
recorder.create_table()
try:
    sys.setprofile(ctrl_c)
    recorder.insert_events([StoredEvent(uuid4(), 1, "topic", b"")])
except KeyboardInterrupt:
    for call in [
        lambda: recorder.insert_events([StoredEvent(uuid4(), 1, "topic", b"")]),
        recorder.max_notification_id,
    ] * 2:
        try:
            print(call())
        except Exception as error:
            print(type(error).__name__, error)

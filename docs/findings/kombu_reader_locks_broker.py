"""kombu 5.7.0: with the SQLAlchemy transport, one slow reader locks the broker until the worker is killed.

What happens:
    With `sqla+sqlite://`, if another client reads the database for longer than the timeout (a backup, or a query in the
    `sqlite3` shell), no client can put or get messages until the worker is killed.

Cause:
    `_get` ends with `finally: self.session.commit()`. The reader makes this commit raise "database is locked", and the
    transaction stays open.

Reproduction:
    This script starts a worker and holds a read lock for 8 seconds. It then tries to put a message four times while the
    worker is running, and once after killing it.

Suggested fix:
    Call `self.session.rollback()` if the commit fails, as `_put` does.
"""

import os
import sqlite3
import subprocess
import sys
import tempfile
import time

from kombu import Connection, Queue
from kombu.mixins import ConsumerMixin


class Worker(ConsumerMixin):
    def get_consumers(self, Consumer, channel):
        return [Consumer([Queue("queue", routing_key="queue")], callbacks=[lambda body, message: message.ack()])]


path = sys.argv[1] if sys.argv[1:] else os.path.join(tempfile.mkdtemp(), "broker.db")
Worker.connection = Connection(f"sqla+sqlite:///{path}")
if sys.argv[1:]:  # the script runs itself with a path to start the worker
    Worker().run()
else:
    Worker.connection.SimpleQueue("queue").put("a")
worker = subprocess.Popen([sys.executable, __file__, path], stderr=subprocess.DEVNULL)
time.sleep(2)
reader = sqlite3.connect(path)
rows = reader.execute("SELECT * FROM sqlite_master")
next(rows)  # an unfinished query holds the read lock
time.sleep(8)
rows.close()
reader.close()
for attempt in range(5):
    if attempt == 4:
        worker.kill()
    try:
        Connection(f"sqla+sqlite:///{path}").SimpleQueue("queue").put("b")
        print("put succeeded;", "the worker was killed" if attempt == 4 else "the worker is running")
    except Exception as error:
        print("put failed:", str(error).splitlines()[0])

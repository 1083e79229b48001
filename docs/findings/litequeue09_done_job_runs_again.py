"""litequeue 0.9: retry redelivers a message that is already done.

What happens:
    Code that lists the locked messages and retries them, which is what `list_locked` is for, redelivers messages that
    were completed in the meantime. 0.9 is the version that pip installs on Python 3.11 and older.

Cause:
    `retry` sets a message to ready by its ID, regardless of its current status.

Reproduction:
    This script lists an overdue message, marks it as done, retries it, and pops it again.

Suggested fix:
    0.11 fixed this with `claim_id`. For users who cannot upgrade Python, release a 0.9.1 with `AND status = 1` (locked)
    in `retry`, or mention the problem in the README.
"""

import tempfile
import time

from litequeue import LiteQueue

path = tempfile.mkdtemp() + "/q.db"
worker, reaper = LiteQueue(path), LiteQueue(path)
worker.put("charge the card")
job = worker.pop()
time.sleep(0.1)
overdue = list(reaper.list_locked(threshold_seconds=0.05))
worker.done(job.message_id)
for message in overdue:
    reaper.retry(message.message_id)
print("redelivered after done():", reaper.pop())

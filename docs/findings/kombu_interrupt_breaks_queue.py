"""kombu 5.7.0: with the SQLAlchemy transport, Ctrl-C during a get or put breaks the queue object permanently.

What happens:
    With `sqla+sqlite://`, after a Ctrl-C or a disk error during a get or put, every later call raises
    PendingRollbackError or its base class, InvalidRequestError.

Cause:
    The session is left in a failed transaction that is never rolled back.

Reproduction:
    This script interrupts a loop of puts and gets at random times, until the next three puts and three gets all fail.

Suggested fix:
    Add `except BaseException: self.session.rollback(); raise` to `_get` and `_put`.
"""

import os
import random
import signal
import tempfile

from kombu import Connection

path = os.path.join(tempfile.mkdtemp(), "broker.db")
queue = Connection(f"sqla+sqlite:///{path}").SimpleQueue("queue")
signal.signal(signal.SIGALRM, lambda *_: signal.raise_signal(signal.SIGINT))
for attempt in range(1, 1000):
    try:
        signal.setitimer(signal.ITIMER_REAL, random.uniform(0.001, 0.01))
        while True:
            queue.put("a")
            queue.get(block=False).ack()
    except KeyboardInterrupt:
        pass
    errors = []
    for call in 3 * [lambda: queue.put("b"), lambda: queue.get(block=False)]:
        try:
            call()
        except Exception as error:
            errors.append(type(error).__name__)
    if len(errors) == 6:
        print(f"after interrupt {attempt}, the next 3 puts and gets raise:", *errors, flush=True)
        os._exit(1)

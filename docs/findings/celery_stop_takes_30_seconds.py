"""celery 5.7.0: SIGTERM comes just after a task has gone to the pool. The worker needs 30 s to stop, with nothing to do.

Give it the URL of a Redis database: it is emptied.

To the authors:

    Thank you for Celery! At a warm shutdown, `AsynPool.flush` discards the jobs that are not accepted yet. A child may
    already have such a job, and runs it. As the cache is empty, nobody reads its result, and it waits for 30 s in
    billiard's `_ensure_messages_consumed`. Kubernetes kills the worker by then, before it has restored its messages.
    This script shows it. To read the queues of the children until they have ended, also with an empty cache, would help.
"""

import os
import signal
import sys
import threading
import time

import redis
from billiard.pool import Worker
from celery import Celery, signals

redis.Redis.from_url(sys.argv[1]).flushdb()
app = Celery(broker=sys.argv[1])
app.conf.task_acks_late = True
received = []


@app.task
def nothing():
    pass


def late(*given, loop=Worker.workloop, **named):  # a busy machine: the child is a moment late with its first task
    time.sleep(5)
    return loop(*given, **named)


Worker.workloop = late


@signals.task_received.connect
def deployment(**_):
    received.append(time.monotonic())
    threading.Timer(0.5, os.kill, [os.getpid(), signal.SIGTERM]).start()


@signals.worker_shutdown.connect
def over(**_):
    print(f"it has stopped after {time.monotonic() - received[0]:.0f} s", file=sys.__stdout__)


nothing.delay()
app.worker_main(["--quiet", "worker", "--concurrency=1", "--without-mingle"])

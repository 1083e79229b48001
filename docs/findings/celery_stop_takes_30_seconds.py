"""celery 5.7.0: a warm shutdown takes 30 s if SIGTERM arrives just after a task is sent to the pool.

What happens:
    The worker takes 30 s to exit although it has no work left. By then Kubernetes kills it, before it has restored its
    messages.

Cause:
    During a warm shutdown, `AsynPool.flush` discards the jobs that have not been accepted yet. A child process may
    already have received such a job, and runs it. Because the job cache is empty, the parent never reads the result,
    and the child waits for 30 s in billiard's `_ensure_messages_consumed`.

Reproduction:
    This script delays the start of the child process, as on a busy machine, sends SIGTERM just after the worker
    receives a task, and measures the time until shutdown. Pass the URL of a Redis database as the argument. WARNING:
    the script deletes all keys in that database.

Suggested fix:
    Keep reading the children's queues until the children have exited, even if the cache is empty.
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
def noop():
    pass


def delayed_workloop(*args, loop=Worker.workloop, **kwargs):  # simulates a child that starts slowly
    time.sleep(5)
    return loop(*args, **kwargs)


Worker.workloop = delayed_workloop


@signals.task_received.connect
def send_sigterm(**_):
    received.append(time.monotonic())
    threading.Timer(0.5, os.kill, [os.getpid(), signal.SIGTERM]).start()


@signals.worker_shutdown.connect
def report_shutdown(**_):
    print(f"the worker stopped after {time.monotonic() - received[0]:.0f} s", file=sys.__stdout__)


noop.delay()
app.worker_main(["--quiet", "worker", "--concurrency=1", "--without-mingle"])

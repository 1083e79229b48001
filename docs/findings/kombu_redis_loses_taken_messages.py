"""kombu 5.7.0: on Redis, a message is lost if the worker is killed while receiving it.

What happens:
    The message ends up neither in the queue nor in `unacked`, even with `acks_late`.

Cause:
    One command (BRPOP) removes the message from the queue, and a second command records it in `unacked`. A kill between
    the two loses it.

Reproduction:
    This script enqueues 2,000 messages, and kills consumers that never acknowledge until the queue is empty. It then
    counts the messages in `unacked`. Pass the URL of an empty Redis database as the argument.

Suggested fix:
    Use BLMOVE to move the message to a per-worker list before recording it in `unacked`, and recover that list at the
    next startup.

Related:
    Users have run into this in celery/celery#7950.
"""

import multiprocessing
import random
import sys
import time

import redis
from kombu import Connection

MESSAGES = 2000


def consume(url):
    queue = Connection(url).SimpleQueue("jobs")
    while True:
        queue.get()


if __name__ == "__main__":
    url, killed = sys.argv[1], 0
    con, queue = redis.Redis.from_url(url), Connection(url).SimpleQueue("jobs")
    for number in range(MESSAGES):
        queue.put(number)
    while con.llen("jobs"):
        process = multiprocessing.Process(target=consume, args=[url])
        process.start()
        time.sleep(random.uniform(0.03, 0.1))
        process.kill()
        process.join()
        killed += 1
    print(f"killed {killed} workers; {con.hlen('unacked')} of {MESSAGES} messages remain")

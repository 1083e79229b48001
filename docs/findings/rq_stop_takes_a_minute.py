"""rq 3.1.0: a worker with nothing to do needs a minute to stop. Kubernetes kills it after 30 s.

Give it the URL of a Redis database.

To the authors:

    Thank you for RQ! `Worker.unsubscribe` sends UNSUBSCRIBE, and only then stops the pubsub thread. If that thread reads
    the answer first, it begins to wait for another 60 s, and the worker ends only after that. This script shows it, with
    a pause where a busy machine makes one. To call `pubsub_thread.stop()` before `unsubscribe()` would help.
"""

import sys
import time

import redis
import rq


def late(*given, unsubscribe=redis.client.PubSub.unsubscribe):
    unsubscribe(*given)
    time.sleep(0.01)


redis.client.PubSub.unsubscribe = late
began = time.monotonic()
rq.Worker(["nothing"], connection=redis.Redis.from_url(sys.argv[1])).work(burst=True)
print(f"it has stopped after {time.monotonic() - began:.0f} s")

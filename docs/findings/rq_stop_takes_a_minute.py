"""rq 3.1.0: an idle worker can take a minute to shut down.

What happens:
    The worker exits only after 60 s, although it has no work. Kubernetes kills it after 30 s.

Cause:
    `Worker.unsubscribe` sends UNSUBSCRIBE and only then stops the pubsub thread. If that thread reads the response
    first, it starts another 60 s wait, and the worker waits for it.

Reproduction:
    This script adds a 10 ms pause after UNSUBSCRIBE, as on a busy machine, and measures how long a burst worker takes
    to exit. Pass the URL of a Redis database as the argument.

Suggested fix:
    Call `pubsub_thread.stop()` before `unsubscribe()`.
"""

import sys
import time

import redis
import rq


def slow_unsubscribe(*args, unsubscribe=redis.client.PubSub.unsubscribe):
    unsubscribe(*args)
    time.sleep(0.01)


redis.client.PubSub.unsubscribe = slow_unsubscribe
start = time.monotonic()
rq.Worker(["nothing"], connection=redis.Redis.from_url(sys.argv[1])).work(burst=True)
print(f"the worker stopped after {time.monotonic() - start:.0f} s")
